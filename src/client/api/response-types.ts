import type * as v from 'valibot'

/**
 * Keeps only the declared fields of a response type. Responses may have more, which applications
 * should not rely on.
 */
export type KnownFields<T> = T extends readonly unknown[]
  ? { [K in keyof T]: KnownFields<T[K]> }
  : T extends object
    ? {
        [K in keyof T as string extends K ? (unknown extends T[K] ? never : K) : K]: KnownFields<
          T[K]
        >
      }
    : T

/**
 * The type of a response as sent, before the schema's transformations. Only the CLI uses
 * transformed responses.
 */
export type WireType<S extends v.GenericSchema> = KnownFields<v.InferInput<S>>

/** A deeply read-only `T`, which accepts both mutable and read-only values. */
export type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T
