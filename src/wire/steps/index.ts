/** The plans and outcomes of batches. The SQL threads need no other messages, and clients do not need these. */
export * from '../generated/steps.ts'
