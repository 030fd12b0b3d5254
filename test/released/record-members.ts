/**
 * Prints `members-*.txt` for the checkout in the first argument. Each line has a published member of
 * an exported class, and then the functions that read it.
 */
import { resolve } from 'node:path'
import { formatPublishedMembers, listClassMembers } from './class-members.js'

console.log(formatPublishedMembers(listClassMembers(resolve(process.argv[2] ?? '.'))).join('\n'))
