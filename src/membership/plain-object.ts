/** Whether a value is an object of named fields, as opposed to null, an array, a map or bytes. */
export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return Object.prototype.toString.call(value) === '[object Object]'
}
