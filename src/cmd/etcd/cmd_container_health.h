/* etcd container-health: the image's HEALTHCHECK. See server/container_health.h. */
#pragma once

/* Returns the exit code. */
int container_health_command_main(void);
