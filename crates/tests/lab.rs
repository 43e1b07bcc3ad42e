//! Tests `ennead` against labs that boot no servers, and against the image of their servers.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "tests look at this machine from outside; a failure here fails the test"
)]

mod lab {
    mod base_images;
    mod builds;
    mod faults;
    mod first_run;
    mod grants;
    mod image;
    mod limits;
    mod people;
    mod remembering;
    mod visitors;
}
