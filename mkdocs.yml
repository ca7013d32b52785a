# The manual as a site; scripts/site.sh builds it. The navigation comes from the index, docs/README.md.
site_name: Coracle
site_description: The manual of Coracle, etcd written anew in C
site_dir: dist/site
use_directory_urls: false
hooks: [scripts/docs/site_hooks.py]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false # web fonts would come from another host
  icon:
    logo: material/sail-boat
  features: [navigation.tabs, navigation.footer, content.code.copy, toc.follow]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: custom
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: custom
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
extra_css: [site.css]
extra_javascript: [site.js]

plugins:
  - search:
      # scripts/docs/site_search.js ranks the results. The listed words say nothing here, and drop out as separators.
      separator: '[\s\-_,:;!?=()\[\]"''/]+|\.(?!\d)|\b(?:desc|etcd|s|t|up)\b'
      pipeline: [stopWordFilter, stemmer]
      fields:
        title: {boost: 3.0} # with the default of 1,000, one word in a heading outweighs all others in a text

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as in a repository browser.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
