---
# Restarts the host `item`.
- name: Wait until the cluster can spare {{ item }}
  coracle.etcd.cluster:
    step: wait_until_spare
    host: "{{ item }}"
  delegate_to: "{{ coracle_via }}"

- name: Restart and verify {{ item }}
  coracle.etcd.cluster:
    step: configure
    state: restarted
  delegate_to: "{{ item }}"
