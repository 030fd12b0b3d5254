/** `node scripts/lesson.mjs LESSON`: runs one of the book's simulations, also in a fresh clone. */
process.argv.splice(2, 0, 'book/workshop/lesson.ts')
await import('./launch.mjs')
