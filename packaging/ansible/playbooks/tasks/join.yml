---
# Makes the host `item` a member.
- name: Add a learner for {{ item }}
  coracle.etcd.cluster:
    step: add_learner
    host: "{{ item }}"
  delegate_to: "{{ coracle_via }}"

- name: Start {{ item }}
  coracle.etcd.cluster:
    step: configure
    state: started
  delegate_to: "{{ item }}"

- name: Wait until the data has reached {{ item }}
  coracle.etcd.cluster:
    step: promote
    host: "{{ item }}"
  delegate_to: "{{ coracle_via }}"
