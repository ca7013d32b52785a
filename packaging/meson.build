# `meson install`: install.sh installs all that the packages hold. That includes the programs, because
# Meson would replace others' files of the same names before any script could object.
if meson.is_cross_build()
  warning('A cross build installs only the programs, because the rest is made by running them')
else
  meson.add_install_script('install.sh', prefix, prefix / get_option('bindir'),
    prefix / get_option('libexecdir'), prefix / get_option('libdir'),
    prefix / get_option('includedir'), prefix / get_option('datadir'), prefix / get_option('mandir'),
    settings_dir)
endif
