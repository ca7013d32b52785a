subdir('lib/base')
subdir('consensus/raft')
subdir('lib/io')
subdir('cmd')
