// An ES import takes three times as long, because Node.js first scans the whole compiler for its exports.
import ts = require('typescript-6')

export default ts
