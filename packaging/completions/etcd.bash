# bash completion for etcd. The flags come from the program's own help.
__etcd_complete()
{
    local current=${COMP_WORDS[COMP_CWORD]}
    [[ $current == -* ]] || return 0
    COMPREPLY=($(compgen -W "$(etcd --help | awk '/^  --/ { print $1 }')" -- "$current"))
}
complete -o default -F __etcd_complete etcd
