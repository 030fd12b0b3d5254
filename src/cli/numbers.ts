/** Parsers for numeric flags. */
import { InvalidArgumentError } from 'commander'

function between(what: string, least: number, most: number, fits: (value: number) => boolean) {
  return (text: string): number => {
    const value = Number(text)
    if (text.trim() !== '' && fits(value) && value >= least && value <= most) return value
    throw new InvalidArgumentError(`Expected ${what} from ${least} to ${most}.`)
  }
}

export const seconds = (least = 0, most = 1e6) => between('seconds', least, most, Number.isFinite)
export const whole = (least: number, most: number) =>
  between('an integer', least, most, Number.isInteger)
