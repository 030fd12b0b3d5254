/** How the benchmark's process reaches the process of the agents. */
export const API = '127.0.0.1:7001'

export type Sizes<Limit extends string = string> = Readonly<Record<Limit, number>>

export type ApplicationRequest =
  | { readonly kind: 'start'; readonly settings: readonly Readonly<Record<string, unknown>>[] }
  | { readonly kind: 'fill'; readonly suite: number; readonly sizes: Sizes }
  | { readonly kind: 'prepare'; readonly suite: number; readonly name: string }
  | { readonly kind: 'call'; readonly from: number; readonly count: number }
  | { readonly kind: 'start profile' }
  | { readonly kind: 'save profile'; readonly file: string }
