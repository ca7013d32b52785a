# The Ansible collection, over SSH on hosts made of namespaces.
process_tests += [['article-ansible-kept-folder', 'ordinary', [files('kept_folder_test.py'), build_root], {'build': 'plain'}]]
foreach what : ['deploy', 'upgrade', 'renew', 'members', 'restore', 'from_etcd', 'single',
                'bastion', 'by_hand', 'mistakes', 'survivor', 'dashboard', 'failures', 'skipping']
  process_tests += [['article-ansible-' + what.replace('_', '-'), 'release',
    [files(what + '_test.py'), build_root], {'build': 'plain'}]]
endforeach
foreach first : ['finished', 'half_swapped', 'partial', 'archive']
  process_tests += [['article-ansible-pairs-' + first.replace('_', '-'), 'release',
    [files('pairs_test.py'), build_root, '--pairs', first + ':*'], {'build': 'plain', 'timeout': 1500}]]
endforeach
