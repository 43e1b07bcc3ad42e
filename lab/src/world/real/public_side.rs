//! Floating addresses, filters and names.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use async_trait::async_trait;

use super::{Inner, RealWorld, server_error};
use crate::mirror;
use crate::names::{NameServer, Sockets};
use crate::world::cause::Cause;
use crate::world::record::{all_servers, find_server, load_server, save_server};
use crate::world::{
    LabPlace, PacketFilter, PublicSide, WorldError, ZoneSeed, filter, namespace, routes,
};

/// Name of the lock for moving floating addresses.
const FLOATING: &str = "floating addresses";

/// Name of the lock for the filters' table.
const FILTERS: &str = "filters";

/// Serves DNS at [`LabPlace::name_server`] inside the lab's internet until the returned future is
/// dropped. Zones are not stored, so the caller must publish them again after a restart.
pub(super) async fn serve_names(
    place: &LabPlace,
    names: &NameServer,
) -> Result<impl Future<Output = std::io::Result<()>> + use<>, Cause> {
    let address = place.name_server();
    names.stand_in_for_the_cloud(address.ip()).map_err(Cause)?;

    let bind = move || {
        let sockets = Sockets::bind(address);
        sockets.map_err(|error| Cause(format!("listen on {address}: {error}")))
    };
    let sockets = namespace::inside(&place.names().internet(), bind).await?;
    names.serve(sockets).map_err(|error| Cause::of(&error))
}

/// Serves Debian's packages until the returned future is dropped.
pub(super) async fn serve_mirror(
    place: &LabPlace,
) -> Result<impl Future<Output = std::io::Result<()>> + use<>, Cause> {
    let listener = tokio::net::TcpListener::from_std(listen(place, mirror::PORT).await?);
    let listener = listener.map_err(|error| Cause::of(&error))?;
    Ok(axum::serve(listener, mirror::router(mirror::hosts(&place.image)?)).into_future())
}

/// Listens on the name server's address in the lab's internet, which only this lab's servers and
/// this machine can reach.
pub(super) async fn listen(place: &LabPlace, port: u16) -> Result<TcpListener, Cause> {
    let address = SocketAddr::new(place.name_server().ip(), port);
    namespace::listen(&place.names().internet(), address).await
}

impl Inner {
    async fn set_filter(&self, id: u64, filter: Option<&PacketFilter>) -> Result<(), Cause> {
        {
            let _lock = self.lock_server(id).await;
            // A deleted server no longer has a filter.
            let Some(mut record) = find_server(&self.place, id)? else {
                let missing = || Cause("there is no such server".to_owned());
                return filter.map_or(Ok(()), |_| Err(missing()));
            };
            record.filter = filter.cloned();
            save_server(&self.place, &record)?;
        }
        self.apply_filters().await
    }

    /// Writes the table of filters from the records.
    pub(super) async fn apply_filters(&self) -> Result<(), Cause> {
        let _lock = self.lock(FILTERS.to_owned()).await;
        filter::apply(&self.place).await
    }

    async fn route_floating(&self, ip: Ipv4Addr, to: Option<u64>) -> Result<(), Cause> {
        self.check_public(ip)?;

        for record in all_servers(&self.place)? {
            let id = record.seed.id;
            if Some(id) != to && record.floating.contains(&ip) {
                let _lock = self.lock_server(id).await;
                let Some(mut record) = find_server(&self.place, id)? else { continue };
                record.floating.retain(|other| *other != ip);
                save_server(&self.place, &record)?;
            }
        }

        let internet = self.place.names().internet();
        let Some(id) = to else {
            return namespace::script_in(&internet, &[routes::no_floating_line(ip)]).await;
        };

        let _lock = self.lock_server(id).await;
        let mut record = load_server(&self.place, id)?;
        if !record.floating.contains(&ip) {
            record.floating.push(ip);
            save_server(&self.place, &record)?;
        }

        let reachable = self.running(id)?.is_some() && record.seed.public_ip.is_some();
        let line = if reachable {
            routes::floating_line(ip, id)
        } else {
            // The route is added when the server starts.
            routes::no_floating_line(ip)
        };
        namespace::script_in(&internet, &[line]).await
    }
}

#[async_trait]
impl PublicSide for RealWorld {
    async fn set_filter(
        &self,
        server: u64,
        filter: Option<&PacketFilter>,
    ) -> Result<(), WorldError> {
        let set = self.inner.set_filter(server, filter);
        set.await.map_err(server_error(server, "set the packet filter"))
    }

    async fn route_floating(&self, ip: Ipv4Addr, server: Option<u64>) -> Result<(), WorldError> {
        let _lock = self.inner.lock(FLOATING.to_owned()).await;
        let route = self.inner.route_floating(ip, server);
        route.await.map_err(|why| why.about(format!("floating IP {ip}"), "route"))
    }

    async fn publish_zone(&self, zone: &ZoneSeed) -> Result<(), WorldError> {
        let published = self.inner.names.publish(zone);
        published.map_err(|why| Cause(why).about(format!("zone {}", zone.name), "publish"))
    }

    async fn withdraw_zone(&self, name: &str) -> Result<(), WorldError> {
        self.inner.names.withdraw(name);
        Ok(())
    }
}
