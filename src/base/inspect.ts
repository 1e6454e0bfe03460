/** Key of the method by which `util.inspect`, and so `console.log`, prints an object. */
export const INSPECT: unique symbol = Symbol.for('nodejs.util.inspect.custom') as never

export type Inspect = (value: unknown, options?: object) => string

/** Prints an object as its class and these fields. The last three parameters are those of the method. */
export function print(name: string, fields: object, depth: number, options: object, inspect: Inspect): string {
  return depth < 0 ? `[${name}]` : `${name} ${inspect(fields, options)}`
}
