# Packages on hosts made of namespaces. The service's sandbox leaves no room for a sanitizer.
process_tests += [
  ['article-steps', 'ordinary', [files('steps_test.py'), build_root, files('../../../scripts/packages/stage.sh'),
    clock_shift], {'build': 'plain'}],
  ['article-package', 'ordinary', [files('package_test.py'), build_root], {'build': 'plain'}],
  ['article-sources', 'essential', [files('sources_test.py')]],
  ['article-rpm', 'long-packages', [files('rpm_test.py')], {'build': 'plain'}],
  ['article-from-3.3', 'long-packages', [files('from_3_3_test.py'), build_root], {'build': 'plain'}],
  ['article-tarball', 'long-packages', [files('tarball_test.py')], {'build': 'plain'}],
  ['article-static-deb', 'long-packages', [files('static_deb_test.py')], {'build': 'plain'}],
  ['article-release', 'long-packages', [files('release_test.py')], {'build': 'plain', 'timeout': 5400}],
  ['article-meson-debian-12', 'long-packages', [files('meson_test.py'), '12'], {'build': 'plain'}],
  ['article-meson-debian-13', 'long-packages', [files('meson_test.py'), '13'], {'build': 'plain'}],
]
