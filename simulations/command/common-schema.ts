/**
 * Validation schemas shared by all scenario files, with a message for each kind of error. Editors
 * show the descriptions, see `schema.ts`.
 */
import * as v from 'valibot'
import { parseQuantity } from '../../src/base/text/quantity.ts'
import { MAX_UNSKIPPED_MS } from '../engine/scenario.ts'
import { QUANTITY_PATTERNS } from '../engine/units.ts'

/** YAML reads a name of digits as a number, and the nodes of most published graphs have such names. */
export const name = v.union(
  [
    v.pipe(
      v.string(),
      v.regex(/^[\w.-]{1,64}$/, 'must be 1 to 64 letters, digits, dots, dashes or underscores'),
    ),
    v.pipe(v.number(), v.safeInteger('must be a name'), v.transform(String)),
  ],
  'must be a name',
)
/** Words in any script. The first character cannot start a formula in a spreadsheet. */
export const scenarioName = v.pipe(
  v.string('must be a name'),
  v.regex(
    /^(?:[\w.-]{1,64}|[\w\u00c0-\u1fff\u3040-\ud7a3][\w\u00c0-\u1fff\u3040-\ud7a3 .,:'()%-]{0,63})$/,
    "must be 1 to 64 letters, digits, spaces or .,:'()%-_ and start with a letter or digit",
  ),
)
export const names = v.pipe(
  v.array(name, 'must be a list of names'),
  v.minLength(1, 'must not be empty'),
)

const DRAW_MESSAGE = 'must be a list of names, a number of nodes, or a percentage such as 30%'

/** A fraction is no share here, because 1 would be both one node and all of them. */
export const NODE_SELECTIONS = [
  names,
  v.pipe(v.number(DRAW_MESSAGE), v.integer(DRAW_MESSAGE), v.minValue(0, DRAW_MESSAGE)),
  v.pipe(
    v.string(),
    v.regex(QUANTITY_PATTERNS.fraction, DRAW_MESSAGE),
    v.transform((text) => ({ percent: Number.parseFloat(text) })),
  ),
] as const

/** The nodes of a fault: their names, or how many the seed draws. */
export const nodeSelection = v.lazy(
  (input) => NODE_SELECTIONS[Array.isArray(input) ? 0 : typeof input === 'string' ? 2 : 1],
)

const DAY_MS = 86_400_000
export const MAX_RUN_DAYS = 3650

/** A number of this unit, or a string with any unit of its kind. The metadata names the unit. */
function quantity(
  unit: keyof typeof QUANTITY_PATTERNS,
  message: string,
  number: v.GenericSchema<number> = v.number(),
) {
  const text = v.pipe(
    v.string(),
    v.regex(QUANTITY_PATTERNS[unit], message),
    v.transform((written) => parseQuantity(written, unit) ?? NaN),
    number,
  )
  return v.pipe(v.union([number, text], message), v.metadata({ unit }))
}

/** It may be negative. */
export const signedSpan = quantity(
  'ms',
  'must be a duration: a number of milliseconds, or a string such as 250 ms, 20 s, 1.5 min',
)

export const span = v.pipe(
  signedSpan,
  v.minValue(0, 'cannot be negative'),
  v.maxValue(MAX_UNSKIPPED_MS, 'must be at most 30 days'),
)

const RUN_TIME_MESSAGE =
  'must be a duration: a number of milliseconds, or a string such as 250 ms, 20 s, 1.5 min, 40 d'

/** A time of the run, which may be long if idle time is skipped. Only these can be given in days. */
export const runTime = v.pipe(
  v.union(
    [
      signedSpan,
      v.pipe(
        v.string(),
        v.regex(/^\d+(?:\.\d+)? ?d$/, RUN_TIME_MESSAGE),
        v.transform((days) => Math.round(Number.parseFloat(days) * DAY_MS)),
      ),
    ],
    RUN_TIME_MESSAGE,
  ),
  v.minValue(0, 'cannot be negative'),
  v.maxValue(MAX_RUN_DAYS * DAY_MS, `must be at most ${MAX_RUN_DAYS} days`),
)

const SHARE_MESSAGE = 'must be a fraction from 0 to 1, or a percentage such as 30%'

export const share = quantity(
  'fraction',
  SHARE_MESSAGE,
  v.pipe(v.number(), v.minValue(0, SHARE_MESSAGE), v.maxValue(1, SHARE_MESSAGE)),
)

const bandwidth = quantity(
  'B/s',
  'must be a number of bytes per second, or a string such as 50 kB/s, 1 MiB/s',
  v.pipe(v.number(), v.minValue(1, 'must be at least 1')),
)
export const factor = v.pipe(v.number('must be a number'), v.minValue(0, 'cannot be negative'))
export const rate = v.pipe(factor, v.minValue(0.01, 'must be at least 0.01'), v.maxValue(100))

export const cores = v.pipe(
  v.number('must be a number of CPU cores, such as 2 or 0.5'),
  v.minValue(0.0001, 'must be at least 0.0001'),
  v.maxValue(1024, 'must be at most 1024'),
)

export function integerInRange(min: number, max: number, typeMessage = 'must be a number') {
  return v.pipe(
    v.number(typeMessage),
    v.integer('must be an integer'),
    v.minValue(min, `must be at least ${min}`),
    v.maxValue(max, `must be at most ${max}`),
  )
}

type Variant<K extends string, E extends v.ObjectEntries> = v.StrictObjectSchema<
  { readonly kind: v.LiteralSchema<K, undefined> } & E,
  undefined
>

/** The schema of one variant of a union on `kind`, with a description for editors. */
export function describedVariant<const K extends string, E extends v.ObjectEntries>(
  kind: K,
  description: string,
  entries: E,
): Variant<K, E> {
  return v.pipe(v.strictObject({ kind: v.literal(kind), ...entries }), v.description(description))
}

const MAX_DELAY_SAMPLES = 10_000
const samples = v.pipe(
  v.array(span, 'must be a list of durations'),
  v.minLength(1, 'must not be empty'),
  v.maxLength(MAX_DELAY_SAMPLES, `must have at most ${MAX_DELAY_SAMPLES} durations`),
)

export const delays = [
  describedVariant('constant', 'a fixed delay', { of: span }),
  describedVariant('uniform', 'uniformly distributed between `from` and `to`', {
    from: span,
    to: span,
  }),
  describedVariant('exponential', '`from` plus an exponentially distributed delay with this mean', {
    from: span,
    mean: span,
  }),
  describedVariant(
    'lognormal',
    'long-tailed, as on the internet; `sigma` is the standard deviation of the logarithm',
    {
      median: span,
      sigma: factor,
    },
  ),
  describedVariant('samples', 'each message draws one of these measured delays', { of: samples }),
] as const

export const link = v.strictObject({
  delay: v.exactOptional(
    v.pipe(
      v.variant(
        'kind',
        delays,
        `must have a kind: ${delays.map(({ entries }) => entries.kind.literal).join(', ')}`,
      ),
      v.description('One-way latency of each message.'),
    ),
  ),
  loss: v.exactOptional(v.pipe(share, v.description('Fraction of datagrams that are lost.'))),
  repeated: v.exactOptional(
    v.pipe(share, v.description('Fraction of datagrams that are duplicated.')),
  ),
  late: v.exactOptional(
    v.pipe(share, v.description('Fraction of datagrams that arrive up to `lateMax` late.')),
  ),
  lateMax: v.exactOptional(span),
  capacity: v.exactOptional(
    v.pipe(
      v.nullable(bandwidth),
      v.description('Bandwidth of each sender in bytes per second; null for no limit.'),
    ),
  ),
  datagramLimit: v.exactOptional(
    v.pipe(
      v.number('must be a number of bytes'),
      v.minValue(1, 'must be at least 1'),
      v.description('Datagrams of more bytes are lost.'),
    ),
  ),
})

/** Overrides all links, those between two datacenters, or those from some nodes to others. */
export const override = {
  between: v.exactOptional(
    v.pipe(
      v.tuple([name, name], 'must be two datacenters'),
      v.description(
        'Links between two datacenters, in both directions; repeat a name for links within it.',
      ),
    ),
  ),
  from: v.exactOptional(v.pipe(names, v.description('Only messages from these nodes.'))),
  to: v.exactOptional(v.pipe(names, v.description('Only messages to these nodes.'))),
  link,
}

export const links = v.array(v.strictObject(override))
