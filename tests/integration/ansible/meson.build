# The Ansible collection, over SSH on hosts made of namespaces.
process_tests += [['article-ansible-kept-folder', 'ordinary', [files('kept_folder_test.py'), build_root], {'build': 'plain'}]]
foreach what : ['deploy', 'upgrade', 'renew', 'members', 'restore', 'from_etcd', 'single',
                'bastion', 'by_hand', 'mistakes', 'survivor', 'dashboard', 'failures']
  process_tests += [['article-ansible-' + what.replace('_', '-'), 'release',
    [files(what + '_test.py'), build_root], {'build': 'plain'}]]
endforeach
# Its backups kept no record of their restore points.
process_tests += [['article-ansible-upgrade-9ad6997', 'release', [files('upgrade_test.py'), build_root, '0.5.0'],
  {'build': 'plain'}]]
