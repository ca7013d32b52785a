---
- name: Read the logs, and stop the members that write them
  coracle.etcd.cluster:
    step: stop_survivor
  delegate_to: "{{ item }}"
  loop: "{{ coracle_plan.survivors }}"
  register: coracle_stopped

- name: Choose the newest
  coracle.etcd.cluster:
    step: choose_survivor
  register: coracle_chosen

- name: Save the data of {{ coracle_chosen.host }}
  coracle.etcd.cluster:
    step: save_survivor
  delegate_to: "{{ coracle_chosen.host }}"
