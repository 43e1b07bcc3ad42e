//! Requests together with the types of their answers.

use std::marker::PhantomData;

use ennead_model::DatabaseName;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{
    AppSetting, Application, Blueprint, Extension, Preparation, Request, RoleSetting, Roles,
    Shares, Swap, Tunnel,
};
use crate::{Identifier, Password};

/// The type of each answer that is not `()`. The functions below and [`Request::execute`] both use
/// these, so the compiler checks that a caller reads what a node writes.
pub(super) mod answer {
    use crate::superuser::{self, Blueprint, Open, Room, Surveyed};
    use crate::{Identifier, SlotName, Text};

    pub(crate) type Exists = bool;
    pub(crate) type Harden = Vec<Text>;
    pub(crate) type Drop = Vec<SlotName>;
    pub(crate) type StandIn = Option<Identifier>;
    pub(crate) type TableOwner = Option<Identifier>;
    pub(crate) type EnsureSupabase = Vec<Text>;
    pub(crate) type OpenObjects = Vec<Open>;
    pub(crate) type Unlogged = Vec<Surveyed<superuser::Unlogged>>;
    pub(crate) type Risks = Vec<Surveyed<superuser::Risks>>;
    pub(crate) type ImportState = superuser::ImportState;
    pub(crate) type ImportRoom = Room;
    pub(crate) type Subscription = superuser::Subscription;
    pub(crate) type Describe = Blueprint;
    pub(crate) type Vet = (Blueprint, Vec<Text>);
    pub(crate) type CreateRestored = Vec<Identifier>;
    pub(crate) type SwapRestored = Vec<Text>;
    pub(crate) type RestoreJobs = Vec<Text>;
    pub(crate) type Size = u64;
}

/// A request whose answer is an `A`. Only the functions of [`Request`] create one, so a caller
/// cannot choose the type.
///
/// ```
/// use ennead_database::superuser::Request;
///
/// let exists = Request::exists("shop".parse().unwrap());
/// assert!(exists.parse_answer(b"true").unwrap());
/// ```
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub struct TypedRequest<A> {
    request: Request,
    #[serde(skip)]
    answer: PhantomData<fn() -> A>,
}

impl<A: DeserializeOwned> TypedRequest<A> {
    fn new(request: Request) -> Self {
        Self { request, answer: PhantomData }
    }

    /// Returns the request as it is sent to a node.
    pub fn untyped(&self) -> &Request {
        &self.request
    }

    /// Parses the output of the request's [command](Request::command).
    ///
    /// # Errors
    /// The output is not an `A`, for example because the node runs another version.
    pub fn parse_answer(&self, output: &[u8]) -> serde_json::Result<A> {
        serde_json::from_slice(output)
    }
}

impl Request {
    /// See [`Self::Exists`].
    pub fn exists(database: DatabaseName) -> TypedRequest<answer::Exists> {
        TypedRequest::new(Self::Exists(database))
    }

    /// See [`Self::Create`].
    pub fn create_database(
        database: DatabaseName,
        password: Password,
        shares: Shares,
    ) -> TypedRequest<()> {
        TypedRequest::new(Self::Create { database, password, shares })
    }

    /// See [`Self::EnsureApplication`].
    pub fn ensure_application(application: Application, shares: Shares) -> TypedRequest<()> {
        TypedRequest::new(Self::EnsureApplication(application, shares))
    }

    /// See [`Self::CreateExtension`].
    pub fn create_extension(database: DatabaseName, extension: Extension) -> TypedRequest<()> {
        TypedRequest::new(Self::CreateExtension(database, extension))
    }

    /// See [`Self::MoveExtension`].
    pub fn move_extension(database: DatabaseName, extension: Extension) -> TypedRequest<()> {
        TypedRequest::new(Self::MoveExtension(database, extension))
    }

    /// See [`Self::ReleaseExtension`].
    pub fn release_extension(database: DatabaseName, extension: Identifier) -> TypedRequest<()> {
        TypedRequest::new(Self::ReleaseExtension(database, extension))
    }

    /// See [`Self::Harden`].
    pub fn harden(only: Option<DatabaseName>) -> TypedRequest<answer::Harden> {
        TypedRequest::new(Self::Harden(only))
    }

    /// See [`Self::Drop`].
    pub fn drop_database(database: DatabaseName, shares: Shares) -> TypedRequest<answer::Drop> {
        TypedRequest::new(Self::Drop(database, shares))
    }

    /// See [`Self::StandIn`].
    pub fn stand_in(
        database: Identifier,
        preferred: Option<Identifier>,
    ) -> TypedRequest<answer::StandIn> {
        TypedRequest::new(Self::StandIn { database, preferred })
    }

    /// See [`Self::TableOwner`].
    pub fn table_owner(
        database: Identifier,
        schema: Identifier,
        table: Identifier,
    ) -> TypedRequest<answer::TableOwner> {
        TypedRequest::new(Self::TableOwner { database, schema, table })
    }

    /// See [`Self::OpenTunnel`].
    pub fn open_tunnel(tunnel: Tunnel) -> TypedRequest<()> {
        TypedRequest::new(Self::OpenTunnel(tunnel))
    }

    /// See [`Self::CloseTunnel`].
    pub fn close_tunnel(database: DatabaseName, roles: Roles) -> TypedRequest<()> {
        TypedRequest::new(Self::CloseTunnel { database, roles })
    }

    /// See [`Self::EnsureSupabase`].
    pub fn ensure_supabase(
        logins: Vec<(Identifier, Password)>,
    ) -> TypedRequest<answer::EnsureSupabase> {
        TypedRequest::new(Self::EnsureSupabase { logins })
    }

    /// See [`Self::AllowSetting`].
    pub fn allow_setting(name: AppSetting) -> TypedRequest<()> {
        TypedRequest::new(Self::AllowSetting(name))
    }

    /// See [`Self::SetForRole`].
    pub fn set_for_role(setting: RoleSetting) -> TypedRequest<()> {
        TypedRequest::new(Self::SetForRole(setting))
    }

    /// See [`Self::OpenObjects`].
    pub fn open_objects(schemas: Vec<Identifier>) -> TypedRequest<answer::OpenObjects> {
        TypedRequest::new(Self::OpenObjects(schemas))
    }

    /// See [`Self::UnloggedTables`].
    pub fn unlogged_tables() -> TypedRequest<answer::Unlogged> {
        TypedRequest::new(Self::UnloggedTables)
    }

    /// See [`Self::Risks`].
    pub fn risks() -> TypedRequest<answer::Risks> {
        TypedRequest::new(Self::Risks)
    }

    /// See [`Self::ImportState`].
    pub fn import_state(database: DatabaseName) -> TypedRequest<answer::ImportState> {
        TypedRequest::new(Self::ImportState(database))
    }

    /// See [`Self::ImportRoom`].
    pub fn import_room() -> TypedRequest<answer::ImportRoom> {
        TypedRequest::new(Self::ImportRoom)
    }

    /// See [`Self::PrepareImport`].
    pub fn prepare_import(preparation: Preparation, shares: Shares) -> TypedRequest<()> {
        TypedRequest::new(Self::PrepareImport(preparation, shares))
    }

    /// See [`Self::AdmitLoader`].
    pub fn admit_loader(database: DatabaseName, password: Password) -> TypedRequest<()> {
        TypedRequest::new(Self::AdmitLoader(database, password))
    }

    /// See [`Self::Subscription`].
    pub fn subscription(database: DatabaseName) -> TypedRequest<answer::Subscription> {
        TypedRequest::new(Self::Subscription(database))
    }

    /// See [`Self::ConcludeImport`].
    pub fn conclude_import(database: DatabaseName) -> TypedRequest<()> {
        TypedRequest::new(Self::ConcludeImport(database))
    }

    /// See [`Self::Describe`].
    pub fn describe(database: DatabaseName) -> TypedRequest<answer::Describe> {
        TypedRequest::new(Self::Describe(database))
    }

    /// See [`Self::Vet`].
    pub fn vet(unvetted: super::Unvetted) -> TypedRequest<answer::Vet> {
        TypedRequest::new(Self::Vet(unvetted))
    }

    /// See [`Self::CreateRestored`].
    pub fn create_restored(
        database: DatabaseName,
        blueprint: Blueprint,
    ) -> TypedRequest<answer::CreateRestored> {
        TypedRequest::new(Self::CreateRestored(database, blueprint))
    }

    /// See [`Self::AbandonRestored`].
    pub fn abandon_restored(database: DatabaseName) -> TypedRequest<()> {
        TypedRequest::new(Self::AbandonRestored(database))
    }

    /// See [`Self::SwapRestored`].
    pub fn swap_restored(swap: Swap) -> TypedRequest<answer::SwapRestored> {
        TypedRequest::new(Self::SwapRestored(swap))
    }

    /// See [`Self::Disconnect`].
    pub fn disconnect(database: DatabaseName) -> TypedRequest<()> {
        TypedRequest::new(Self::Disconnect(database))
    }

    /// See [`Self::RestoreJobs`].
    pub fn restore_jobs(
        database: DatabaseName,
        blueprint: Blueprint,
        trusts_all: bool,
    ) -> TypedRequest<answer::RestoreJobs> {
        TypedRequest::new(Self::RestoreJobs { database, blueprint, trusts_all })
    }

    /// See [`Self::ForgetMigrations`].
    pub fn forget_migrations(only: Option<Identifier>) -> TypedRequest<()> {
        TypedRequest::new(Self::ForgetMigrations(only))
    }

    /// See [`Self::Size`].
    pub fn size(database: DatabaseName) -> TypedRequest<answer::Size> {
        TypedRequest::new(Self::Size(database))
    }
}
