//! Rewrites newer Dockerfile instructions for the buildah version in Debian 12.

use std::collections::{BTreeMap, BTreeSet};

use super::build_secrets::rewrite_mounts;

/// A rewritten Dockerfile, and the files from its here-documents.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Dockerfile {
    pub(super) text: String,
    /// The files' paths in the build context [`FILES`], and their content.
    pub(super) files: Vec<(String, String)>,
}

/// Returns the images that a rewritten Dockerfile builds on or copies from. `arguments` override
/// its `ARG`s.
pub(super) fn bases(text: &str, arguments: &BTreeMap<String, String>) -> BTreeSet<String> {
    let mut values = arguments.clone();
    let mut stages = vec!["scratch".to_owned(), FILES.to_owned()];
    let mut bases = BTreeSet::new();

    for line in text.lines() {
        let mut words = line.split_whitespace();
        let keyword = words.next().unwrap_or_default().to_ascii_uppercase();
        let (flags, words): (Vec<&str>, Vec<&str>) = words.partition(|it| it.starts_with("--"));
        let options = flags.iter().flat_map(|flag| flag.trim_start_matches('-').split(','));
        let options = options.map(|option| option.trim_start_matches("mount="));

        let images: Vec<&str> = match keyword.as_str() {
            "FROM" => words.iter().take(1).copied().collect(),
            "COPY" | "RUN" => options.filter_map(|it| it.strip_prefix("from=")).collect(),
            _ => Vec::new(),
        };
        let images = images.into_iter().map(|name| expand(name, &values));
        bases.extend(images.filter(|image| {
            !stages.contains(image) && image.parse::<u32>().is_err() && !image.starts_with('-')
        }));

        if keyword == "FROM" {
            stages.extend(words.get(2).map(|&stage| stage.to_owned()));
        } else if keyword == "ARG" {
            for (name, value) in words.iter().filter_map(|word| word.split_once('=')) {
                let value = expand(value.trim_matches(['"', '\'']), &values);
                values.entry(name.to_owned()).or_insert(value);
            }
        }
    }
    bases
}

/// Replaces `$NAME`, `${NAME}` and `${NAME:-DEFAULT}`.
fn expand(text: &str, values: &BTreeMap<String, String>) -> String {
    let mut parts = text.split('$');
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(part.len());
        let braced = part.strip_prefix('{').and_then(|it| it.split_once('}'));
        let (variable, rest) = braced.unwrap_or(part.split_at(end));
        let (name, default) = variable.split_once(":-").unwrap_or((variable, ""));
        expanded.extend([values.get(name).map_or(default, String::as_str), rest]);
    }
    expanded
}

/// The name of the build context with the files of here-documents.
pub(super) const FILES: &str = "ennead-files";

/// A here-document: the text between `<<NAME` and `NAME`.
struct Document {
    name: String,
    /// Whether leading tabs are removed.
    is_indented: bool,
    is_quoted: bool,
    text: String,
}

/// Rewrites a Dockerfile. Each stage begins with `preamble`. `paths` returns the paths that match a
/// pattern.
pub(super) fn rewrite(
    source: &str,
    preamble: &str,
    paths: impl Fn(&str) -> Vec<String>,
) -> Result<Dockerfile, String> {
    let mut out = Dockerfile::default();
    let mut shell = DEFAULT_SHELL.to_owned();
    let mut dirs = Dirs::default();

    let mut lines = source.lines();
    while let Some(line) = lines.next() {
        // Join continuation lines.
        let mut instruction = line.to_owned();
        let is_comment = |line: &str| line.trim_start().starts_with('#');
        while !is_comment(line) && instruction.trim_end().ends_with('\\') {
            let Some(next) = lines.next() else { break };
            if !is_comment(next) && !next.trim().is_empty() {
                instruction.truncate(instruction.trim_end().len() - 1);
                instruction.push_str(next);
            }
        }

        let (keyword, rest) = instruction.trim().split_once([' ', '\t']).unwrap_or_default();
        let mut rest = rest.trim_start();
        let mounted;
        let mut documents = Vec::new();
        if ["RUN", "COPY", "ADD"].iter().any(|it| keyword.eq_ignore_ascii_case(it)) {
            for mut document in documents_of(rest) {
                read_body(&mut document, &mut lines)?;
                documents.push(document);
            }
        }

        match keyword.to_ascii_uppercase().as_str() {
            // Kubernetes has its own health checks.
            "HEALTHCHECK" => continue,
            "FROM" => {
                DEFAULT_SHELL.clone_into(&mut shell);
                dirs.begin(rest);
                instruction = format!("{instruction}\n{preamble}");
            }
            "WORKDIR" => dirs.enter(rest.trim()),
            "SHELL" => rest.clone_into(&mut shell),
            "RUN" => {
                if rest.starts_with("--") {
                    mounted = with_absolute_targets(rest, dirs.current());
                    rest = &mounted;
                    instruction = format!("RUN {rest}");
                }
                if !documents.is_empty() {
                    instruction = run(rest, &shell, &documents);
                }
                let (options, command) = split_options(instruction.trim_start_matches("RUN "));
                if options.contains("type=secret") {
                    instruction = rewrite_mounts(options, command);
                }
            }
            "COPY" | "ADD" => instruction = copy(keyword, rest, documents, &mut out.files, &paths)?,
            _ => {}
        }

        out.text.push_str(instruction.trim_end());
        out.text.push('\n');
    }
    Ok(out)
}

const DEFAULT_SHELL: &str = r#"["/bin/sh", "-c"]"#;

/// The working directory of each stage.
#[derive(Default)]
struct Dirs {
    stage: String,
    of_stages: BTreeMap<String, String>,
}

impl Dirs {
    /// Starts a stage with the arguments of `FROM`. It inherits the working directory of the stage
    /// that it is based on.
    fn begin(&mut self, from: &str) {
        let mut words = from.split_whitespace().filter(|word| !word.starts_with("--"));
        let base = words.next().and_then(|base| self.of_stages.get(base)).cloned();
        words.nth(1).unwrap_or_default().clone_into(&mut self.stage);
        self.of_stages.insert(self.stage.clone(), base.unwrap_or_else(|| "/".to_owned()));
    }

    fn enter(&mut self, dir: &str) {
        let dir = below(self.current(), dir);
        self.of_stages.insert(self.stage.clone(), dir);
    }

    fn current(&self) -> &str {
        self.of_stages.get(&self.stage).map_or("/", String::as_str)
    }
}

/// Resolves a path like the builder. A path that starts with a variable counts as absolute.
fn below(dir: &str, path: &str) -> String {
    match path.trim_start_matches("./") {
        "" | "." => dir.to_owned(),
        path if path.starts_with(['/', '$']) => path.to_owned(),
        path => format!("{}/{path}", dir.trim_end_matches('/')),
    }
}

/// Splits the options of `RUN` from its command.
fn split_options(rest: &str) -> (&str, &str) {
    let mut at = 0;
    for word in rest.split_inclusive([' ', '\t']) {
        if !word.trim().is_empty() && !word.starts_with("--") {
            break;
        }
        at += word.len();
    }
    rest.split_at(at)
}

/// Makes the targets of mounts absolute, because the builder does not support relative ones.
fn with_absolute_targets(rest: &str, dir: &str) -> String {
    let (options, command) = split_options(rest);
    let absolute = |part: &str| match part.split_once('=') {
        Some((key @ ("target" | "dst" | "destination"), to)) => {
            format!("{key}={}", below(dir, to))
        }
        _ => part.to_owned(),
    };

    let options = options.split_whitespace().map(|option| match option.strip_prefix("--mount=") {
        Some(mount) => {
            let parts: Vec<String> = mount.split(',').map(absolute).collect();
            format!("--mount={} ", parts.join(","))
        }
        None => format!("{option} "),
    });
    options.collect::<String>() + command
}

/// Returns the here-documents that start in an instruction.
fn documents_of(instruction: &str) -> Vec<Document> {
    let documents = instruction.split_whitespace().filter_map(|word| {
        let (_, name) = word.split_once("<<")?;
        let is_indented = name.starts_with('-');
        let name = name.trim_start_matches('-');
        let bare = name.trim_matches(['"', '\'']);
        let is_name = bare.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '.');
        (is_name && bare.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')).then(|| {
            Document {
                name: bare.to_owned(),
                is_indented,
                is_quoted: bare != name,
                text: String::new(),
            }
        })
    });
    documents.collect()
}

fn read_body<'t>(
    document: &mut Document,
    lines: &mut impl Iterator<Item = &'t str>,
) -> Result<(), String> {
    loop {
        let missing = || format!("the text after <<{} has no end", document.name);
        let line = lines.next().ok_or_else(missing)?;
        let line = if document.is_indented { line.trim_start_matches('\t') } else { line };
        if line == document.name {
            return Ok(());
        }
        document.text.push_str(line);
        document.text.push('\n');
    }
}

/// Converts a `RUN` instruction with here-documents to a script, because the shell supports them. A
/// here-document without a command is itself the script.
fn run(rest: &str, shell: &str, documents: &[Document]) -> String {
    let (flags, command) = split_options(rest);
    let mut script = String::new();
    match documents {
        [only] if command.trim_start().starts_with("<<") && !command.trim().contains(' ') => {
            if only.text.starts_with("#!") {
                let file = "/tmp/ennead-script";
                script = format!(
                    "cat >{file} <<'{0}'\n{1}{0}\nchmod +x {file}; {file}; s=$?; rm {file}; exit $s",
                    only.name, only.text
                );
            } else {
                script.clone_from(&only.text);
            }
        }
        _ => {
            script.push_str(command);
            for document in documents {
                script.extend(["\n", document.text.as_str(), document.name.as_str()]);
            }
            script.push('\n');
        }
    }

    let script = serde_json::Value::from(script);
    format!("RUN {flags}{}, {script}]", shell.trim_end().trim_end_matches(']'))
}

fn copy(
    keyword: &str,
    rest: &str,
    documents: Vec<Document>,
    files: &mut Vec<(String, String)>,
    paths: &impl Fn(&str) -> Vec<String>,
) -> Result<String, String> {
    let (flags, words): (Vec<&str>, Vec<&str>) =
        rest.split_whitespace().partition(|word| word.starts_with("--"));

    let value = |name: &str| flags.iter().find_map(|flag| flag.strip_prefix(name));
    let is_supported = |flag: &&&str| {
        let new = ["--link", "--parents", "--checksum="];
        !new.iter().any(|it| flag.starts_with(it))
    };
    if documents.is_empty() && flags.iter().all(|flag| is_supported(&flag)) {
        return Ok(format!("{keyword} {rest}"));
    }

    let options: String = flags.iter().filter(is_supported).flat_map(|flag| [*flag, " "]).collect();
    if !documents.is_empty() {
        let mut sources = String::new();
        for document in documents {
            if document.text.contains('$') && !document.is_quoted {
                let name = &document.name;
                return Err(format!(
                    "{keyword} <<{name} has a `$`: write <<'{name}' to keep it, or let RUN write the file"
                ));
            }

            let path = format!("{}/{}", files.len(), document.name);
            sources.extend([path.as_str(), " "]);
            files.push((path, document.text));
        }
        let to = words.last().copied().unwrap_or_default();
        return Ok(format!("COPY --from={FILES} {options}{sources}{to}"));
    }

    let Some((to, sources)) = words.split_last() else { return Ok(format!("{keyword} {rest}")) };
    if let Some(sum) = value("--checksum=sha256:") {
        let file = sources.first().and_then(|url| url.rsplit('/').next()).unwrap_or_default();
        let file = if to.ends_with('/') { format!("{to}{file}") } else { (*to).to_owned() };
        return Ok(format!(
            "ADD {options}{}\nRUN echo '{sum}  {file}' | sha256sum -c -",
            words.join(" ")
        ));
    }

    if value("--parents").is_none() {
        return Ok(format!("{keyword} {options}{}", words.join(" ")));
    }
    if value("--from=").is_some() {
        return Err("COPY --parents with --from is not supported: name the files without it".into());
    }

    let matches = sources.iter().flat_map(|source| paths(source));
    let line = |path: String| format!("COPY {options}{path} {}/{path}", to.trim_end_matches('/'));
    Ok(matches.map(line).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bases_are_images_and_not_stages() {
        let text = "ARG NODE=20 GO=\"1\"\nFROM --platform=linux/amd64 node:${NODE}-slim AS build\nFROM golang:$GO\n\
                    FROM build\nCOPY --from=0 a b\nCOPY --from=${TOOLS:-uv:1} a b\n\
                    RUN --mount=type=bind,from=nginx,target=/a true\nFROM scratch\n";
        let images = bases(text, &[("NODE".to_owned(), "22".to_owned())].into());
        assert_eq!(Vec::from_iter(images), ["golang:1", "nginx", "node:22-slim", "uv:1"]);
    }

    fn rewritten(source: &str) -> Dockerfile {
        let paths = |pattern: &str| vec![pattern.replace('*', "a"), pattern.replace('*', "b")];
        rewrite(source, "ARG X=1", paths).unwrap()
    }

    #[test]
    fn what_the_builder_knows_stays() {
        let plain =
            "# syntax=docker/dockerfile:1\n\nENV A=b\nCOPY [\"a b\", \"/c\"]\nRUN a && b <in\n";
        assert_eq!(rewritten(plain).text, plain);
    }

    #[test]
    fn newer_instructions_become_older_ones() {
        for (new, old) in [
            ("FROM a AS b", "FROM a AS b\nARG X=1"),
            ("COPY --link --from=a b c", "COPY --from=a b c"),
            ("COPY --parents p/*/x ./", "COPY p/a/x ./p/a/x\nCOPY p/b/x ./p/b/x"),
            ("HEALTHCHECK --start-interval=1s \\\n  CMD true", ""),
            (
                "ADD --checksum=sha256:ab https://x/y /z/",
                "ADD https://x/y /z/\nRUN echo 'ab  /z/y' | sha256sum -c -",
            ),
            (
                "RUN --mount=a <<EOF\nx \"y\"\nEOF",
                r#"RUN --mount=a ["/bin/sh", "-c", "x \"y\"\n"]"#,
            ),
            (
                "FROM a AS b\nWORKDIR /x\nFROM b AS c\nWORKDIR y\nRUN --mount=type=bind,source=p,target=p \\\n  \
                 --mount=type=cache,target=/c <<EOF\nz\nEOF",
                "FROM a AS b\nARG X=1\nWORKDIR /x\nFROM b AS c\nARG X=1\nWORKDIR y\nRUN \
                 --mount=type=bind,source=p,target=/x/y/p --mount=type=cache,target=/c [\"/bin/sh\", \"-c\", \"z\\n\"]",
            ),
            (
                "SHELL [\"/bin/bash\", \"-c\"]\nRUN cat <<-E >f\n\tx\n\tE",
                "SHELL [\"/bin/bash\", \"-c\"]\nRUN [\"/bin/bash\", \"-c\", \"cat <<-E >f\\nx\\nE\\n\"]",
            ),
        ] {
            assert_eq!(rewritten(new).text.trim_end(), old);
        }
    }

    #[test]
    fn texts_become_files() {
        let dockerfile = rewritten("COPY --chmod=755 <<'EOF' /x\n$a\nEOF\nUSER 1\n");
        assert_eq!(dockerfile.text, format!("COPY --from={FILES} --chmod=755 0/EOF /x\nUSER 1\n"));
        assert_eq!(dockerfile.files, [("0/EOF".to_owned(), "$a\n".to_owned())]);

        let error = rewrite("COPY <<EOF /x\n$a\nEOF", "", |_| Vec::new()).unwrap_err();
        assert!(error.contains("write <<'EOF'"), "{error}");
    }
}
