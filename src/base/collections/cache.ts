/** Helpers for caching derived values. A result of undefined is never cached. */

interface Cache<Key, Value> {
  get(key: Key): Value | undefined
  set(key: Key, value: Value): unknown
}

/** Returns the cached value, after computing and storing it if there is none. */
export function getOrCompute<Key, Value>(
  cache: Cache<Key, Value>,
  key: Key,
  compute: (key: Key) => NoInfer<Value>,
): Value {
  const cached = cache.get(key)
  if (cached !== undefined) return cached
  const value = compute(key)
  if (value !== undefined) cache.set(key, value)
  return value
}

/** Caches a function of an immutable object by that object's identity, for as long as it lives. */
export function memoize<Key extends object, Value>(compute: (key: Key) => Value) {
  const cache = new WeakMap<Key, Value>()
  return (key: Key): Value => getOrCompute(cache, key, compute)
}
