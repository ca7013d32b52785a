---
# Upgrades the host `item`.
- name: Back up etcd's v2 keys before the first member moves
  when: item == coracle_upgrade.due[0] and 'v2' in hostvars[item].coracle_checked
  block:
    - name: Make a restart of etcd safe for its users
      coracle.etcd.cluster:
        step: store_index
      delegate_to: "{{ coracle_via }}"

    - name: Wait until the copy may stop {{ item }}
      coracle.etcd.cluster:
        step: wait_until_spare
        host: "{{ item }}"
      delegate_to: "{{ coracle_via }}"

    - name: Copy the data to /var/backups on {{ item }}
      coracle.etcd.cluster:
        step: copy_data
      delegate_to: "{{ item }}"

- name: Wait until the cluster can spare {{ item }}
  coracle.etcd.cluster:
    step: wait_until_spare
    host: "{{ item }}"
  delegate_to: "{{ coracle_via }}"

- name: Install the package on {{ item }}
  coracle.etcd.cluster:
    step: install_package
    path: "{{ coracle_upload }}{{ coracle_run.packages[item] | splitext | last }}"
    takeover: "{{ coracle_upload ~ '-takeover.rpm' if item in coracle_plan.takeovers else omit }}"
  delegate_to: "{{ item }}"

- name: Start the stopped member {{ item }}
  coracle.etcd.cluster:
    step: set_service
    state: started
  delegate_to: "{{ item }}"
  when: item in coracle_plan.start

- name: Wait for an answer from {{ item }}
  coracle.etcd.cluster:
    step: wait_until_serving
    host: "{{ item }}"
  delegate_to: "{{ item }}"
