/** Bounds the ring messages per member in a large cluster. */
import { defineRingTrafficTests } from './ring-traffic.ts'

defineRingTrafficTests(300)
