/** The steps of a rebalance, in the words of the README's drawing. */
export const REBALANCE_STEPS = {
  request: '1. A request spreads',
  views: '2. The views agree',
  plan: '3. Each voter computes the same plan',
  ratification: '4. A majority ratifies it',
  streaming: '5. Data moves',
  load: '6. The load falls',
} as const

export type RebalanceStep = keyof typeof REBALANCE_STEPS
