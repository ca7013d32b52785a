---
# Pipelining also keeps the arguments of modules, and so the keys, out of temporary files.
ansible_pipelining: true
coracle_run: "{{ hostvars['localhost'].coracle_plan }}"
coracle_upload: /var/cache/coracle-upload
coracle_via: "{{ coracle_run.via }}" # runs etcdctl
# With --check, the plays after the plan have no hosts.
coracle_control: "{{ '!all' if ansible_check_mode else 'localhost' }}"
coracle_hosts: "{{ '!all' if ansible_check_mode else 'coracle_planned' }}"
