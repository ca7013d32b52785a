# The only direction in which includes run: each folder may see those above it
# in this list that its own meson.build names. The folders of a group stand together.

# Building blocks that know nothing of etcd's data.
subdir('lib/base')
subdir('lib/cli')
subdir('lib/wire')
subdir('lib/io')
subdir('lib/credentials')
subdir('lib/observe')
subdir('lib/tls')
subdir('lib/rpc')
subdir('lib/conns')

# The replicated data of one member, in memory and on disk.
subdir('store/bolt')
subdir('store/index')
subdir('store/revlog')
subdir('store/mvcc')
subdir('store/watch')
subdir('store/lease')
subdir('store/auth')
subdir('store/state')
subdir('store/storage')

# How members agree on the order of changes.
subdir('consensus/raft')
subdir('consensus/wal')
subdir('consensus/health')
subdir('consensus/flow')
subdir('consensus/replica')
subdir('consensus/peer')

# Code that calls a cluster.
subdir('clients/client')
subdir('clients/discovery')
subdir('clients/proxy')
subdir('clients/library')

# How a member answers its clients.
subdir('serving/front')
subdir('serving/api')
subdir('serving/v2')
subdir('serving/status')

# One member as a process, from its settings to its stop.
subdir('member/systemd')
subdir('member/config')
subdir('member/datadir')
subdir('member/server')

# The work behind the operator's commands.
subdir('tools/offline')
subdir('tools/doctor')
subdir('tools/recover')
subdir('tools/objects')
subdir('tools/archive')
subdir('tools/tool')
subdir('tools/snapshot')
subdir('tools/archiver')
subdir('tools/job')
subdir('tools/nightly')
subdir('tools/pitr')
subdir('tools/drill')

# The programs.
subdir('cmd')
