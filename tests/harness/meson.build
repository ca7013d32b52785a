# Libraries that tests preload into members, and programs that spoil their links and disks.
preloaded = {
  'name_prefix': '',
  'override_options': ['b_sanitize=none', 'b_lundef=false'],
  'dependencies': cc.find_library('dl'),
}
disk_fault = shared_module('disk_fault', 'disk_fault.c', kwargs: preloaded,
  c_args: ['-D_FILE_OFFSET_BITS=64', '-Wno-missing-prototypes'])
clock_shift = shared_module('clock_shift', 'clock_shift.c', kwargs: preloaded,
  c_args: '-Wno-missing-prototypes')
sound_host = shared_module('sound_host', 'sound_host.c', kwargs: preloaded,
  c_args: ['-D_FILE_OFFSET_BITS=64', '-Wno-missing-prototypes'])
odd_share = shared_module('odd_share', 'odd_share.c', kwargs: preloaded,
  c_args: ['-D_FILE_OFFSET_BITS=64', '-Wno-missing-prototypes'])
fault_switch = executable('fault_switch', 'fault_switch.c', c_args: '-Wno-missing-prototypes',
  override_options: ['b_sanitize=none'])
slow_sync = executable('slow_sync', 'slow_sync.c', override_options: ['b_sanitize=none'])
power_disk = executable('power_disk', 'power_disk.c', override_options: ['b_sanitize=none'])
