/** `PROPERTY_SEED` fixes the inputs of all property tests. */
const seed = process.env.PROPERTY_SEED
if (seed !== undefined) (await import('fast-check')).configureGlobal({ seed: Number(seed) })

export {}
