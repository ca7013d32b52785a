# Authentication in the server.
process_tests += [
  ['auth-advisories', 'ordinary', [files('advisories_test.py'), etcd_exe]],
  ['auth-certificates', 'ordinary', [files('certificates_test.py'), etcd_exe]],
  ['auth-revocation', 'essential', [files('revocation_test.py'), etcd_exe]],
  ['auth-old-tokens', 'ordinary', [files('old_tokens_test.py'), etcd_exe], {'depends': [etcdctl_exe]}],
  ['auth-overtaken', 'ordinary', [files('overtaken_test.py'), etcd_exe, disk_fault]],
  ['auth-flood', 'ordinary', [files('flood_test.py'), etcd_exe, bench_exe]],
  ['auth-starting', 'ordinary', [files('starting_test.py'), etcd_exe]],
  ['auth-repair', 'ordinary', [files('repair_test.py'), etcd_exe, etcdutl_exe], {'fronts': 0}],
]
foreach version, tier : etcd_tiers
  process_tests += [
    ['auth-with-etcd-' + version, tier, [files('with_etcd_test.py'), etcd_exe, etcdutl_exe, disk_fault, version]],
  ]
endforeach
