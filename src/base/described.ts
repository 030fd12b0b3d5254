/** What a value is, for the sentence that refuses it: programs in JavaScript pass anything. */
export function described(value: unknown): string {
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
