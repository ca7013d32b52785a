# fish completion for etcd. The flags come from the program's own help.
etcd --help | awk '/^  --/ { flag = substr($1, 3); getline; $1 = $1; print flag, $0 }' |
    while read -l flag meaning
        complete -c etcd -l $flag -d "$meaning"
    end
