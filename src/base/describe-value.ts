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
