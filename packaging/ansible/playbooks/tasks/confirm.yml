---
# Asks the question `item` (plugin_utils/report.py). Without a terminal, the answer is no.
- name: Ask the operator
  ansible.builtin.pause:
    prompt: "{{ item.text }} Type yes to go on"
  register: coracle_answer

- name: Stop without a yes
  ansible.builtin.fail:
    msg: "{{ item.text }} To go on, run the playbook again and type yes, or add -e {{ item.variable }}=true."
  when: coracle_answer.user_input | default('') != 'yes'
