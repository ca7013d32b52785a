/* etcd doctor. */
#pragma once

/* args: what follows the command's name. Returns the exit code. */
int doctor_command_main(int argc, char **argv);
