/** A timeout for the reader's asynchronous code, so that a pending promise cannot hang a check. */
import { Mistake } from './given/cluster.ts'

/** Long enough for correct code on a slow machine. */
const TIMEOUT_MS = 3000

/** @throws {Mistake} if the promise does not settle in time */
export async function answerOf<T>(promise: Promise<T>, what: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      reject(new Mistake(`${what}: no answer after ${TIMEOUT_MS / 1000} s`))
    }, TIMEOUT_MS)
  })
  try {
    return await Promise.race([promise, late])
  } finally {
    clearTimeout(timer)
  }
}
