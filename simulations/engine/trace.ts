/**
 * A 64-bit hash over a run: each step with its time, and each effect with its bytes. Two lanes of
 * 32-bit integer operations give the same result on every machine. It distinguishes runs, but is
 * not cryptographic.
 */
import { scramble } from '../../src/base/random.ts'

/** The two lanes use different multipliers, so that their collisions are independent. */
const FNV_PRIME = 0x01000193
const HIGH_LANE_MULTIPLIER = 0x85ebca6b

export class RunTrace {
  private low = 0x811c9dc5
  private high = 0x9e3779b9

  /** Adds an integer below 2^53. */
  addNumber(value: number): void {
    const rest = Math.floor(value / 4294967296)
    this.low = Math.imul(this.low ^ value, FNV_PRIME)
    this.low = Math.imul(this.low ^ (this.low >>> 15) ^ rest, FNV_PRIME)
    this.high = Math.imul(this.high ^ (this.high >>> 13) ^ value, HIGH_LANE_MULTIPLIER) + rest
  }

  /** Loops by index, because an iterator takes three times as long. */
  addBytes(bytes: Uint8Array): void {
    let { low, high } = this
    const { length } = bytes
    for (let i = 0; i < length; i++) {
      const byte = bytes[i] ?? 0
      low = Math.imul(low ^ byte, FNV_PRIME)
      high = Math.imul(high + byte, HIGH_LANE_MULTIPLIER) ^ (high >>> 11)
    }
    this.low = low
    this.high = high
    this.addNumber(length)
  }

  addText(text: string): void {
    for (let i = 0; i < text.length; i++)
      this.low = Math.imul(this.low ^ text.charCodeAt(i), FNV_PRIME)
    this.addNumber(text.length)
  }

  /** The hash as 16 hexadecimal digits. */
  get hash(): string {
    const words = [scramble(this.low, this.high), scramble(this.high, this.low)]
    return words.map((word) => word.toString(16).padStart(8, '0')).join('')
  }
}
