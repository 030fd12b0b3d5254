/**
 * The command that counter.slow.test.ts runs under a lock. It reads the counter, waits, and writes
 * the value plus one, sending its fencing token each time. Exits with 0 on success and 3 if the
 * token is outdated. Arguments: the counter's URL and the delay in milliseconds.
 */
import { setTimeout as sleep } from 'node:timers/promises'

const [url = '', delayMs = '0'] = process.argv.slice(2)
const token = process.env['MURMUR_TOKEN'] ?? ''

/** @param {RequestInit} request */
async function requestCounter(request = {}) {
  const response = await fetch(`${url}?token=${token}&pid=${process.pid}`, request)
  if (response.status === 409) process.exit(3)
  return Number(await response.text())
}

const value = await requestCounter()
await sleep(Number(delayMs))
await requestCounter({ method: 'PUT', body: String(value + 1) })
