//! Resolves what services take from each other, and what only the whole project shows.

use serde_json::Value;

use super::Compose;
use super::command::dockerfile_of;
use super::long_form::text;
use super::service::{Kind, Service};

impl Compose<'_> {
    pub(super) fn link(&mut self) {
        for at in 0..self.services.len() {
            self.services[at].keys["build"] = self.build(&self.services[at]);
            self.services[at].keys["volumes"] = self.all_volumes(&self.services[at]).into();
        }
        for at in 0..self.services.len() {
            self.services[at].is_proxy = self.is_proxy(&self.services[at]);
            self.services[at].ends = self.ends(&self.services[at]);
        }

        for change in self.paired_passwords() {
            for service in self.services.iter_mut().filter(|it| it.name == change.service) {
                service.environment.insert(change.variable.clone(), change.value.clone());
            }
        }
    }

    /// Returns how a service's image is built, perhaps by another service; null if it is pulled.
    fn build(&self, service: &Service) -> Value {
        let image = &service.keys["image"];
        if image.is_null() {
            return service.keys["build"].clone();
        }

        // Projects that publish their image also publish the Compose file without the sources.
        let alike = self.services.iter().filter(|other| other.keys["image"] == *image);
        let builder = [service].into_iter().chain(alike).find(|it| !it.keys["build"].is_null());
        let can_build = |it: &&Service| {
            !text(image).contains('/')
                || dockerfile_of(it).is_some_and(|path| (self.project.contains)(path.as_str()))
        };
        builder.filter(can_build).map_or(Value::Null, |it| it.keys["build"].clone())
    }

    /// Returns a service's volumes, with those of `volumes_from`.
    fn all_volumes(&self, service: &Service) -> Vec<Value> {
        let (mut volumes, mut owners) = (Vec::<Value>::new(), vec![service]);
        let mut at = 0;
        while let Some(&owner) = owners.get(at) {
            for volume in owner.list("volumes") {
                if !volumes.iter().any(|other| other["target"] == volume["target"]) {
                    volumes.push(volume.clone());
                }
            }
            for other in owner.list("volumes_from").iter().filter_map(|it| self.lender(text(it))) {
                if !owners.iter().any(|it| it.name == other.name) {
                    owners.push(other);
                }
            }
            at += 1;
        }
        volumes
    }

    /// Returns the service that an item of `volumes_from` names.
    pub(super) fn lender(&self, item: &str) -> Option<&Service> {
        self.called(item.trim_start_matches("container:").split(':').next()?)
    }

    /// Returns whether a service took HTTPS for one that the platform now publishes.
    fn is_proxy(&self, service: &Service) -> bool {
        let is_behind = |other: &Service| {
            self.public.contains_key(&other.name)
                && (service.depends_on(other) || self.names(service, other))
        };
        service.kind() == Kind::Application
            && !self.public.contains_key(&service.name)
            && service.list("ports").iter().any(|port| port["target"] == "443")
            && self.services.iter().any(is_behind)
    }
}
