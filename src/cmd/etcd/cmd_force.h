/* `etcd force`: the forced start of the runbooks for a lost quorum and a lost site. */
#pragma once

/* argv holds the words after "force". Returns the exit code. */
int force_command_main(int argc, char **argv);
