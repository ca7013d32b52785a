#!/bin/sh
# hardening.sh FILE...: fails unless each program or shared library is hardened. It reads the machine
# code, so the files must be optimised and built without sanitizers. A static program holds the C
# library's code too, so only its headers prove much.
set -u
[ $# -gt 0 ] || { echo "usage: scripts/hardening.sh FILE..." >&2; exit 2; }
export LC_ALL=C
facts=$(mktemp)
trap 'rm -f "$facts"' EXIT
status=0

lacks() {
    echo "$file: no $1"
    status=1
}

needs() { # what, pattern, how many lines at least
    [ "$(grep -cE -m "${3:-1}" "$2" "$facts")" = "${3:-1}" ] || lacks "$1"
}

needs_code() { # objdump, pattern of a landing pad
    "$1" -d --no-show-raw-insn "$file" >"$facts" || exit 2
    needs "control-flow protection" "$2" 20 # the start-up code has a few of its own
}

for file; do
    readelf -W --file-header --program-headers --dynamic --symbols "$file" >"$facts" || exit 2
    needs "position independence" 'Type: +DYN'
    needs "RELRO" GNU_RELRO
    needs "BIND_NOW" 'FLAGS.*[ _]NOW'
    needs "ban on executing the stack" 'GNU_STACK.* RW +0'
    if grep -qE 'NEEDED|\.symtab' "$facts"; then # a stripped static program has no symbols
        needs "stack protector" __stack_chk_fail
        needs "fortified calls" ' __[a-z]+_chk\b'
    fi
    case $(sed -n 's/^ *Machine: *//p' "$facts") in
    *X86-64)
        needs_code objdump endbr64
        # A large frame grows by a page, and touches it.
        grep -A1 'sub  *\$0x1000,%rsp' "$facts" | grep -qE '(or[bq]|movq) +\$0x0,(0xff8)?\(%rsp\)' ||
            lacks "stack-clash protection"
        ;;
    AArch64) # only frames above 64 KiB are probed here, and a file need not have one
        needs_code aarch64-linux-gnu-objdump 'paciasp|bti'
        ;;
    esac
done
exit $status
