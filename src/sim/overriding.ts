/** Passes all other properties on, also optional ones, which a wrapper could omit unnoticed. */
export function overriding<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(target, {
    get(_, key) {
      const value = overrides[key as keyof T] ?? target[key as keyof T]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}
