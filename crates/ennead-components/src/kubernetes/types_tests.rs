//! Checks what the compiler cannot: that the types of Kubernetes fit the cluster and the manifests
//! that are text.

use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::admission::admission_policies;
use super::minor::Minor;
use crate::artifact::{K3S, KUBE};

fn through<T: DeserializeOwned + Serialize>(object: &Value) -> Value {
    json!(T::deserialize(object).unwrap())
}

/// The types drop a field that they do not know, so a misspelled one does not survive this.
fn round_trip(object: &Value) -> Value {
    match object["kind"].as_str().unwrap() {
        "ClusterRole" => through::<ClusterRole>(object),
        "ClusterRoleBinding" => through::<ClusterRoleBinding>(object),
        "ValidatingAdmissionPolicy" => through::<ValidatingAdmissionPolicy>(object),
        "ValidatingAdmissionPolicyBinding" => through::<ValidatingAdmissionPolicyBinding>(object),
        other => panic!("add the type of {other}"),
    }
}

#[test]
fn kubernetes_knows_every_field_of_the_static_manifests() {
    for text in [include_str!("templates/access.yaml").to_owned(), admission_policies()] {
        let mut objects = serde_saphyr::from_multiple::<Value>(&text).unwrap();
        for object in &objects {
            assert_eq!(&round_trip(object), object);
        }

        objects[0]["metadata"]["lables"] = json!({});
        assert_ne!(round_trip(&objects[0]), objects[0]);
    }
}

/// With older types, a rollback would drop the fields of a pod that they do not know.
#[test]
fn the_types_have_the_version_of_the_cluster() {
    let Minor(minor) = Minor::of(KUBE).max(Minor::of(K3S));
    let feature = format!("\"v1_{minor}\"");
    let workspace = include_str!("../../../../Cargo.toml");
    assert!(workspace.contains(&feature), "give k8s-openapi the feature {feature}");
}
