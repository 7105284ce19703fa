# How the scripts speak and wait that try what is deployed. They source this; PATIENCE_S says for
# how many seconds `until_holds` waits.

say() { printf '== %s\n' "$*"; }
fail() { echo "$0: $*" >&2; exit 1; }

# Tries a command every second until it holds; its output is left out.
until_holds() {
    local what=$1
    shift
    for _ in $(seq "$PATIENCE_S"); do
        ! "$@" >/dev/null 2>&1 || return 0
        sleep 1
    done
    fail "$what: not after $PATIENCE_S s"
}
