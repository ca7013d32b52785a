"""No meson.build names this file."""
