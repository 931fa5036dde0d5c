import js from '@eslint/js';

// tsc finds undefined names, and knows those of Node.js.
export default [js.configs.recommended, { rules: { 'no-undef': 'off', eqeqeq: 'error', 'no-var': 'error', 'prefer-const': 'error' } }];
