//! What a failed request to the cloud means to the operator.

use ennead_executor::cloud::cloud_hint;
use ennead_hcloud::CloudError;
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;

pub(super) fn cloud_error(spec: &Spec, error: &CloudError) -> CommandError {
    let exit = match error {
        CloudError::Unauthorized { .. }
        | CloudError::Unreachable { .. }
        | CloudError::Setup { .. } => Exit::Usage,
        _ => Exit::ApplyFailed,
    };
    let hint = match error {
        CloudError::Unauthorized { .. } if spec.cloud.is_lab() => {
            "the lab's token is in its state directory: `ennead lab up` writes it again"
        }
        CloudError::Unauthorized { .. } => {
            "use a token of this project with read and write permissions"
        }
        CloudError::Unreachable { .. } if spec.cloud.is_lab() => {
            "start the lab with `ennead lab up`"
        }
        CloudError::Unreachable { .. } => "check the endpoint in the spec and your network",
        other => cloud_hint(other),
    };
    CommandError::from_error(exit, error).hint(hint)
}
