// Preloaded into processes that end before optimized code pays off. NODE_OPTIONS does not take this flag.
require('node:v8').setFlagsFromString('--no-opt')
