//! The cluster refuses containers without the restrictions that `ennead-deploy` gives them.

use askama::Template;

use crate::registry;
use crate::render::render;

#[derive(Template)]
#[template(path = "kubernetes/templates/admission.yaml", escape = "none")]
struct Admission<'a> {
    registry: &'a str,
}

/// Returns the admission policies for pods that run the image of an application.
pub(super) fn admission_policies() -> String {
    render(&Admission { registry: registry::HOST })
}
