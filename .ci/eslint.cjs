const { configs } = require('@eslint/js');
const globals = require('globals');

module.exports = [
  configs.recommended,
  { files: ['**/app.js', '**/editor.js'], languageOptions: { globals: globals.browser } },
  { files: ['**/backstage.cjs'], languageOptions: { globals: globals.node } },
  { files: ['**/worker.js'], languageOptions: { globals: globals.serviceworker } },
];
