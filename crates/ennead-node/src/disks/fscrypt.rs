//! The calls of the kernel's file encryption. See `Documentation/filesystems/fscrypt.rst` in Linux.
#![expect(unsafe_code, reason = "no library wraps these ioctls")]

use std::os::fd::OwnedFd;

use camino::Utf8Path;
use linux_raw_sys::general as kernel;
use linux_raw_sys::ioctl::{
    FS_IOC_ADD_ENCRYPTION_KEY, FS_IOC_REMOVE_ENCRYPTION_KEY, FS_IOC_SET_ENCRYPTION_POLICY,
};
use rustix::fs::{Mode, OFlags};
use rustix::io::Result;
use rustix::ioctl::{Setter, Updater, ioctl};

/// A key for AES-256-XTS.
pub(super) type Key = [u8; 64];

/// The kernel's name for a key.
#[derive(Debug, Clone, Copy)]
pub(super) struct KeyId(pub(super) [u8; 16]);

/// The kernel expects the key directly after the header.
#[repr(C)]
struct AddKey {
    header: kernel::fscrypt_add_key_arg,
    key: Key,
}

/// Gives a key to the file system that a directory is on. Everything that was encrypted with it
/// becomes readable.
pub(super) fn add_key(dir: &Utf8Path, key: &Key) -> Result<KeyId> {
    let header = kernel::fscrypt_add_key_arg {
        key_spec: kernel::fscrypt_key_specifier {
            type_: kernel::FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER,
            __reserved: 0,
            u: kernel::fscrypt_key_specifier__bindgen_ty_1 { __reserved: [0; 32] },
        },
        raw_size: kernel::FSCRYPT_MAX_KEY_SIZE,
        key_id: 0,
        flags: 0,
        __reserved: [0; 7],
        raw: kernel::__IncompleteArrayField::new(),
    };
    let (dir, mut request) = (open(dir)?, AddKey { header, key: *key });

    // SAFETY: the request takes this header and `raw_size` bytes after it, and fills in the
    // identifier.
    unsafe {
        ioctl(dir, Updater::<FS_IOC_ADD_ENCRYPTION_KEY, _>::new(&mut request))?;
        Ok(KeyId(request.header.key_spec.u.identifier))
    }
}

/// Takes a key from the file system that a directory is on.
pub(super) fn remove_key(dir: &Utf8Path, key: KeyId) -> Result<()> {
    let mut name = kernel::fscrypt_key_specifier__bindgen_ty_1 { __reserved: [0; 32] };
    name.identifier = key.0;
    let mut request = kernel::fscrypt_remove_key_arg {
        key_spec: kernel::fscrypt_key_specifier {
            type_: kernel::FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER,
            __reserved: 0,
            u: name,
        },
        removal_status_flags: 0,
        __reserved: [0; 5],
    };

    let dir = open(dir)?;
    // SAFETY: the request takes this structure, and fills in its flags.
    unsafe { ioctl(dir, Updater::<FS_IOC_REMOVE_ENCRYPTION_KEY, _>::new(&mut request)) }
}

/// Makes the kernel encrypt everything in an empty directory, with a key that it has.
#[expect(clippy::cast_possible_truncation, reason = "the constants are below 5")]
pub(super) fn encrypt(dir: &Utf8Path, key: KeyId) -> Result<()> {
    let policy = kernel::fscrypt_policy_v2 {
        version: kernel::FSCRYPT_POLICY_V2 as u8,
        contents_encryption_mode: kernel::FSCRYPT_MODE_AES_256_XTS as u8,
        filenames_encryption_mode: kernel::FSCRYPT_MODE_AES_256_CTS as u8,
        flags: kernel::FSCRYPT_POLICY_FLAGS_PAD_32 as u8,
        log2_data_unit_size: 0,
        __reserved: [0; 3],
        master_key_identifier: key.0,
    };

    let dir = open(dir)?;
    // SAFETY: the request reads a policy of the version in its first byte.
    unsafe { ioctl(dir, Setter::<FS_IOC_SET_ENCRYPTION_POLICY, _>::new(policy)) }
}

fn open(dir: &Utf8Path) -> Result<OwnedFd> {
    rustix::fs::open(dir.as_std_path(), OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())
}
