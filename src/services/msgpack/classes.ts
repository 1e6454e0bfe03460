import { classNameOf, hasMethods } from './instances.js'

/** The prototypes of the classes that a state machine lists, by their stored names. */
export type ClassList = ReadonlyMap<string, object>

export const NO_CLASSES: ClassList = new Map()

export interface StoredClass {
  readonly isListed: boolean
  /** In UTF-8. Undefined if the instances are stored as plain data. */
  readonly name: Uint8Array | undefined
}

/**
 * Chooses the names of the classes in one snapshot.
 *
 * An unlisted class is named too, so that a reader without it fails instead of getting objects that lack their methods.
 * If it has no methods, its instances are stored as plain data, which every release can read.
 */
export class ClassNames {
  readonly #listed: ClassList
  /** By prototype. */
  readonly #classes = new Map<object, StoredClass>()
  /** By name: how many unlisted classes have it. */
  readonly #namesakes = new Map<string, number>()

  constructor(listed: ClassList) {
    this.#listed = listed
  }

  /** Whether `of` has met an instance of the same class. */
  has(instance: object): boolean {
    return this.#classes.has(Object.getPrototypeOf(instance))
  }

  of(instance: object): StoredClass {
    return this.#classes.getOrInsertComputed(Object.getPrototypeOf(instance), prototype => {
      for (const [name, listed] of this.#listed)
        if (listed === prototype) return { isListed: true, name: Buffer.from(name) }
      const name = hasMethods(prototype) ? Buffer.from(this.#unusedName(classNameOf(instance))) : undefined
      return { isListed: false, name }
    })
  }

  /** Two classes can have the same name, and a reader must not take one for the other. */
  #unusedName(name: string): string {
    const number = (this.#namesakes.get(name) ?? 0) + 1
    this.#namesakes.set(name, number)
    const numbered = number === 1 ? name : `${name} (${number})`
    return this.#listed.has(numbered) ? this.#unusedName(name) : numbered
  }
}
