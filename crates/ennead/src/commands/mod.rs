//! The commands: they check arguments, call the modules beside this directory, and print. `main.rs`
//! shows which runs each.

#[cfg(target_os = "linux")]
pub(crate) mod agent;
pub(crate) mod alerts;
pub(crate) mod app_import;
pub(crate) mod apps;
pub(crate) mod audit;
pub(crate) mod audit_report;
pub(crate) mod backup;
pub(crate) mod check;
pub(crate) mod completions;
pub(crate) mod database;
pub(crate) mod deploy;
pub(crate) mod deploy_keys;
pub(crate) mod diagnose;
pub(crate) mod down;
pub(crate) mod drill;
pub(crate) mod etcd;
pub(crate) mod init;
pub(crate) mod kubernetes;
#[cfg(target_os = "linux")]
pub(crate) mod lab;
pub(crate) mod logs;
pub(crate) mod net;
pub(crate) mod new_project;
pub(crate) mod operate;
pub(crate) mod plan;
pub(crate) mod redis_cli;
pub(crate) mod secrets;
pub(crate) mod ssh;
pub(crate) mod status;
pub(crate) mod supabase;
pub(crate) mod up;
pub(crate) mod volume;
pub(crate) mod vpn;
pub(crate) mod with_key;
