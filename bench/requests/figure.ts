/**
 * A row of the report's request table: the measurements and the target (`bar`) that they must
 * meet. The field names are those of the saved results.json.
 */
import * as v from 'valibot'
import { median } from '../statistics.js'

const Numbers = v.array(v.number())

export const Figure = v.object({
  /** The label of the row. */
  what: v.string(),
  unit: v.string(),
  /** One value per round. */
  ours: Numbers,
  bar: v.object({
    /** The baseline (etcd or a bare server), measured in the same rounds. */
    etcd: v.optional(Numbers, []),
    /** The result may be at most this multiple of the baseline. */
    times: v.optional(v.number(), 1),
    /** For rates: the result must be at least this fraction of the baseline. */
    share: v.optional(v.number()),
    /** The figure is informational and has no target. */
    none: v.optional(v.boolean(), false),
    /** An absolute upper limit, independent of the baseline. */
    most: v.optional(v.number()),
  }),
})
export type Figure = v.InferInput<typeof Figure>

export function meetsFigureTarget({ ours, bar }: Figure): boolean {
  const { etcd = [], times = 1, share, most = times * median(etcd) } = bar
  if (share !== undefined) return median(ours) >= share * median(etcd)
  return median(ours) <= most
}

/** Nearest-rank quantile. */
export function quantile(values: readonly number[], fraction: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.ceil(fraction * sorted.length) - 1] ?? Number.NaN
}
