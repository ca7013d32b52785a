#compdef etcd
# The flags come from the program's own help.
local -a flags=(${(f)"$(etcd --help | awk '/^  --/ { flag = $1; getline; $1 = $1; print flag ":" $0 }')"})
if compset -P '*=' || [[ $PREFIX != -* ]]; then
    _files
else
    _describe flag flags
fi
