---
# Takes all hosts to the next stage of new CAs (plugin_utils/record.py).
- name: Begin the next stage
  coracle.etcd.cluster:
    step: next_rotation_stage

- name: Hand out the certificates
  ansible.builtin.import_tasks: hand_out.yml
