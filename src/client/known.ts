import type * as v from 'valibot'

/**
 * Keeps only the declared fields of a response type. Responses may have more, which applications
 * should not rely on.
 */
export type Known<T> = T extends readonly unknown[]
  ? { [K in keyof T]: Known<T[K]> }
  : T extends object
    ? { [K in keyof T as string extends K ? (unknown extends T[K] ? never : K) : K]: Known<T[K]> }
    : T

/**
 * The type of a response as sent, before the schema's transformations. Only the CLI uses
 * transformed responses.
 */
export type AnswerOf<S extends v.GenericSchema> = Known<v.InferInput<S>>

/** A deeply read-only `T`, which accepts both mutable and read-only values. */
export type Fixed<T> = T extends object ? { readonly [K in keyof T]: Fixed<T[K]> } : T
