/**
 * The wire messages for batch plans and outcomes. They are separate because SQL threads need only these, and clients do
 * not need them.
 */
export * from '../generated/steps.ts'
