/** Prints the links into the manual that the given checkout ships. See README.md. */
import { listManualLinks } from './manual-links.ts'

console.log(listManualLinks(process.argv[2] ?? '.').join('\n'))
