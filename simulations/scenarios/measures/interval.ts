/** The 95 % confidence interval of a mean, by Student's t. */
import { mean } from '../../engine/statistics.ts'

/** All fields are null if there are fewer than two samples. */
export interface MeanInterval {
  /** The sample standard deviation, with n - 1. */
  readonly deviation: number | null
  /** Not clamped at 0, so that the interval stays symmetric around the mean. */
  readonly meanLow: number | null
  readonly meanHigh: number | null
}

export function computeMeanInterval(samples: readonly number[]): MeanInterval {
  const sampleMean = mean(samples) ?? 0
  const squares = samples.reduce((sum, each) => sum + (each - sampleMean) * (each - sampleMean), 0)
  return toMeanInterval(samples.length, sampleMean, squares)
}

/** The mean of samples that are not retained, by Welford's method. */
export class RunningMean {
  count = 0
  mean = 0
  private squares = 0

  add(value: number): void {
    const distance = value - this.mean
    this.mean += distance / ++this.count
    this.squares += distance * (value - this.mean)
  }

  get interval(): MeanInterval {
    return toMeanInterval(this.count, this.mean, this.squares)
  }
}

/** @param squares the sum of the squared distances of `n` samples from their mean */
export function toMeanInterval(n: number, sampleMean: number, squares: number): MeanInterval {
  if (n < 2) return { deviation: null, meanLow: null, meanHigh: null }
  const deviation = Math.sqrt(squares / (n - 1))
  const halfWidth = (studentT(n - 1) * deviation) / Math.sqrt(n)
  return { deviation, meanLow: sampleMean - halfWidth, meanHigh: sampleMean + halfWidth }
}

/** `scipy.stats.t.ppf(0.975, df)` for 1 to 15 degrees of freedom. */
const T_QUANTILES = [
  12.706205, 4.302653, 3.182446, 2.776445, 2.570582, 2.446912, 2.364624, 2.306004, 2.262157,
  2.228139, 2.200985, 2.178813, 2.160369, 2.144787, 2.13145,
]

/** The 0.975 quantile of the normal distribution. */
const NORMAL_QUANTILE = 1.959963984540054

/**
 * Beyond the table, uses the expansion in 1/df (Abramowitz and Stegun, 26.7.5), whose error there
 * is below 1e-6.
 */
function studentT(df: number): number {
  const s = NORMAL_QUANTILE * NORMAL_QUANTILE
  const terms = [
    (s + 1) / 4,
    ((5 * s + 16) * s + 3) / 96,
    (((3 * s + 19) * s + 17) * s - 15) / 384,
    ((((79 * s + 776) * s + 1482) * s - 1920) * s - 945) / 92_160,
  ]
  return (
    T_QUANTILES[df - 1] ??
    NORMAL_QUANTILE * (1 + terms.reduceRight((sum, term) => (sum + term) / df, 0))
  )
}
