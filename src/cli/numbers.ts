/** Parsers for numeric flags. */
import { InvalidArgumentError } from 'commander'
import { hintAtTimeUnits, parseQuantity } from '../base/text/quantity.ts'

function createRangeParser(
  expected: string,
  min: number,
  max: number,
  isValid: (value: number) => boolean,
  unit = '',
) {
  return (text: string): number => {
    const value = parseQuantity(text, unit) ?? Number(text)
    if (text.trim() !== '' && isValid(value) && value >= min && value <= max) return value
    const hint = hintAtTimeUnits(text, unit)
    throw new InvalidArgumentError(`Expected ${expected} from ${min} to ${max}${hint}.`)
  }
}

export const secondsParser = (min = 0, max = 1e6) =>
  createRangeParser('seconds', min, max, Number.isFinite, 's')
export const wholeSecondsParser = (min: number, max: number) =>
  createRangeParser('whole seconds', min, max, Number.isInteger, 's')
export const integerParser = (min: number, max: number) =>
  createRangeParser('an integer', min, max, Number.isInteger)
export const numberParser = (min: number, max: number) =>
  createRangeParser('a number', min, max, Number.isFinite)
