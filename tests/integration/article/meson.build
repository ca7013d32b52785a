# Packages on hosts made of namespaces. The service's sandbox leaves no room for a sanitizer.
process_tests += [
  ['article-steps', 'ordinary', [files('steps_test.py'), build_root, files('../../../scripts/packages/stage.sh'),
    clock_shift], {'build': 'plain', 'fronts': 32}],
  ['article-package', 'ordinary', [files('package_test.py'), build_root], {'build': 'plain', 'fronts': 32}],
  ['article-own-jobs', 'ordinary', [files('own_jobs_test.py'), build_root, 'deb'], {'build': 'plain'}],
  ['article-own-jobs-others', 'release', [files('own_jobs_test.py'), build_root, 'rpm', 'tarball', 'meson'],
    {'build': 'plain'}],
  ['article-sources', 'essential', [files('sources_test.py')]],
  ['article-odd-path', 'ordinary', [files('odd_path_test.py'), build_root]],
  ['article-library-updates', 'ordinary', [files('library_updates_test.py')]],
  ['article-rpm', 'release', [files('rpm_test.py')], {'build': 'plain', 'patch': true}],
  ['article-from-3.3', 'release', [files('from_3_3_test.py'), build_root], {'build': 'plain'}],
  ['article-tarball', 'release', [files('tarball_test.py')], {'build': 'plain', 'patch': true}],
  ['article-static-deb', 'release', [files('static_deb_test.py')], {'build': 'plain', 'patch': true}],
  ['article-release', 'release', [files('release_test.py')], {'build': 'plain', 'timeout': 900, 'patch': true}],
  ['article-meson-debian-12', 'release', [files('meson_test.py'), '12'], {'build': 'plain'}],
  ['article-meson-debian-13', 'release', [files('meson_test.py'), '13'], {'build': 'plain'}],
]
