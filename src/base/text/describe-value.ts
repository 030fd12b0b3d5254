/** Describes a value for an argument validation error. JavaScript callers can pass any type. */
export function describeValue(value: unknown): string {
  switch (typeof value) {
    case 'undefined':
      return 'undefined'
    case 'number':
    case 'bigint':
    case 'boolean':
      return `the ${typeof value} ${value}`
    case 'object':
      if (value === null) return 'null'
      return 'then' in value ? 'a promise (missing await?)' : 'an object'
    default:
      return `a ${typeof value}`
  }
}

/** Also recognizes the arrays of other realms, such as a test runner's. */
export function isUint8Array(value: unknown): value is Uint8Array {
  return (
    value instanceof Uint8Array || Object.prototype.toString.call(value) === '[object Uint8Array]'
  )
}
