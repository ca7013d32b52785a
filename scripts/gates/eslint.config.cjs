// ESLint's recommended rules, for javascript.sh.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  { rules: { "no-control-regex": "off" } }, // the status page tells text from binary values by such characters
  { files: ["src/**", "scripts/docs/**"], languageOptions: { globals: globals.browser } },
  { files: ["scripts/docs/site_search.js"], languageOptions: { globals: { lunr: "readonly" } } },
  { files: ["tests/**"], languageOptions: { sourceType: "commonjs", globals: globals.node } },
];
