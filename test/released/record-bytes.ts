/** Prints the samples of `byte-samples.ts` as this checkout encodes them. See README.md. */
import { byteSamples } from './byte-samples.ts'

console.log(JSON.stringify(byteSamples, null, 2))
