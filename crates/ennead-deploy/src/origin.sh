# shellcheck shell=sh
# origin.sh FOLDER SCRATCH COUNT: prints a line with the commit of a folder's files and its subject, one with COUNT of its ancestors,
# and a third one if the files differ from it.
# A repository's settings can name programs, so Git reads its files through an empty repository of our own.
set -eu
own=$2/git
cd "$1"
# `rev-parse` runs no program. A folder in a checkout may look like a bare repository.
ask() { git -c safe.bareRepository=explicit -c core.fsmonitor=false rev-parse --path-format=absolute "$@"; }
top=$(ask --show-toplevel) common=$(ask --git-common-dir) index=$(ask --git-path index) commit=$(ask --verify HEAD)
git -C / init --quiet --bare --template= --object-format="$(ask --show-object-format)" "$own"
echo "$commit" > "$own/HEAD"
ln -s "$common/info" "$common/shallow" "$own"
export GIT_DIR="$own" GIT_WORK_TREE="$top" GIT_OBJECT_DIRECTORY="$common/objects" GIT_INDEX_FILE="$index" GIT_OPTIONAL_LOCKS=0
# `.gitattributes` could start any filter that the operator has set up, such as LFS. Of the
# operator's settings, only the list of ignored files is kept.
ignored=$(git config --path core.excludesFile) && git config core.excludesFile "$ignored"
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
unset GIT_CONFIG_COUNT GIT_CONFIG_PARAMETERS
git log -1 --no-show-signature --format='%h %s'
# In a shallow clone, only the commit's own text still names its parents.
{ git cat-file commit HEAD | sed -n '/^$/q; s/^parent //p'; git rev-list --skip=1 --max-count="$3" HEAD; } | tr '\n' ' '; echo
# A submodule has settings of its own.
changes=$(git -c core.fsmonitor=false status --porcelain --ignore-submodules=dirty -- .) && [ -z "$changes" ] || echo changed
