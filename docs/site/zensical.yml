# ./pages appends the navigation, and writes the result to target/site.yml.
site_name: libraft
docs_dir: site-source
site_dir: site
theme:
  font: false
  features: [content.code.copy, content.tabs.link, navigation.footer, search.highlight]
# The plugin and this copy of its script make the search work from file://.
plugins: [offline, search]
extra:
  polyfills: [assets/iframe-worker.js]
extra_css: [assets/style.css]
validation:
  invalid_links: true
  invalid_link_anchors: true
markdown_extensions:
  - sane_lists
  - tables
  - toc:
      permalink: true
      # The same anchors as other Markdown viewers make.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
  - pymdownx.highlight
  - pymdownx.superfences:
      relaxed_headers: true
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format }
  - pymdownx.tabbed: {alternate_style: true}
