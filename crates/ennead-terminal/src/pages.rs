//! Points hints to the documentation that is installed beside the binary.

use std::borrow::Cow;

use ennead_host::environment;

/// The path of the HTML documentation in a package or archive, relative to its prefix.
pub const SITE: &str = "share/doc/ennead/html";

/// Replaces each path such as `docs/guide/storage.md` with the URL of the installed page. In a
/// checkout, the paths are right as they are.
pub fn locate(text: &str) -> Cow<'_, str> {
    if !text.contains("docs/") {
        return text.into();
    }

    let binary = environment::executable().and_then(|path| path.canonicalize_utf8()).ok();
    let site = binary.and_then(|binary| Some(binary.parent()?.parent()?.join(SITE)));
    let Some(site) = site else { return text.into() };

    let locate_word = |word: &str| {
        let (page, rest) = word.split_once(".md").filter(|(page, _)| page.starts_with("docs/"))?;
        let path = site.join(format!("{page}.html"));
        path.is_file().then(|| format!("file://{}{rest}", path.as_str().replace(' ', "%20")))
    };
    let words = text.split(' ').map(|word| locate_word(word).unwrap_or_else(|| word.to_owned()));
    words.collect::<Vec<_>>().join(" ").into()
}
