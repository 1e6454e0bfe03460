// V8 assumes that a module's imports, exports, functions and `var`s can change, and esbuild turns each top-level class
// and constant into a `var`. Optimized code then loads and checks them at every use. Inside a function, V8 sees which
// variables are never assigned, and compiles them as constants.
//
//     import { a } from "./chunk.js";         import { a } from "./chunk.js";
//     var b = a + 1;                    →     var { b } = (function (a) { var b = a + 1; return { b } })(a);
//     export { b };                           export { b };

const IMPORT = /^import (?:[\w$\s{},*]+ from )?"[^"\n]+";$/gm
const EXPORT = /^export \{[\w$\s,]+\};$/m

/** The names in the braces of a statement, each as `[name]` or `[name, alias]`. */
const specifiersOf = statement =>
  /\{(.*)\}/s
    .exec(statement)?.[1]
    .split(',')
    .map(each => each.trim().split(' as ')) ?? []

/**
 * Moves the code of a chunk, as esbuild prints it, into a function. The code keeps its lines and columns, so the source
 * map stays valid. Exports lose their live bindings, so the sources must not have an `export let`.
 */
export function enclose(chunk) {
  const [exports] = EXPORT.exec(chunk) ?? []
  if (exports === undefined) return chunk
  const imports = chunk.match(IMPORT) ?? []
  const own = imports.filter(statement => statement.includes(' from "./'))
  const parameters = own.flatMap(specifiersOf).map(names => names.at(-1))
  const results = new Set(specifiersOf(exports).map(([name]) => name))
  for (const name of imports.flatMap(statement => statement.match(/[\w$]+(?=,|\s+(\}|from ))/g) ?? []))
    results.delete(name)
  const body = chunk
    .replace(IMPORT, statement => statement.replace(/.+/g, ''))
    .replace(EXPORT, () => `return { ${[...results]} }; })(${parameters});\n${exports}`)
  return `${imports.join(' ').replace(/\s+/g, ' ')} var { ${[...results]} } = (function (${parameters}) { ${body}`
}
