---
# Takes a member out of the cluster. Its data is set aside only after the cluster has agreed.
- name: Take the member out
  hosts: "{{ coracle_control }}"
  gather_facts: false
  become: true
  vars_files: [../vars/common.yml]
  tasks:
    - name: Wait until the cluster can spare it
      coracle.etcd.cluster:
        step: wait_until_spare
        host: "{{ item }}"
      delegate_to: "{{ coracle_via }}"
      loop: "{{ coracle_plan.stop }}"

    - name: Stop and remove it
      block:
        - name: Stop it
          coracle.etcd.cluster:
            step: set_service
            state: stopped
          delegate_to: "{{ item }}"
          loop: "{{ coracle_plan.stop }}"

        - name: Remove it from the member list
          coracle.etcd.cluster:
            step: remove
          delegate_to: "{{ coracle_via }}"
          when: coracle_plan.target_leaves
      rescue:
        - name: Start it again
          coracle.etcd.cluster:
            step: set_service
            state: started
          delegate_to: "{{ item }}"
          loop: "{{ coracle_plan.stop }}"

        - name: Give up
          coracle.etcd.cluster:
            step: give_up_removal

    - name: Set its data aside
      coracle.etcd.cluster:
        step: retire
      delegate_to: "{{ item }}"
      loop: "{{ coracle_plan.retire }}"

    - name: Revoke its certificates
      coracle.etcd.cluster:
        step: revoke
      when: coracle_plan.target_leaves and not coracle_plan.by_hand
