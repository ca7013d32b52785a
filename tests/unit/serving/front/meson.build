test('front-bounds', executable('front_bounds_test', 'bounds_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit',
  args: files(meson.project_source_root() / 'docs/internals/overload.md'))
test('front-admission', executable('front_admission_test', 'admission_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-common-share', executable('front_common_share_test', 'common_share_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-window-loans', executable('front_window_loans_test', 'window_loans_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-event-queue', executable('front_event_queue_test', 'event_queue_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-top-table', executable('front_top_table_test', 'top_table_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-refusal', executable('front_refusal_test', 'refusal_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-web-guard', executable('front_web_guard_test', 'web_guard_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
test('front-turns', executable('front_turns_test', 'turns_test.c',
  dependencies: [front_dep, cmocka_dep]), suite: 'unit')
