// Imports that the build resolves and that have no types.

declare module "*.css";
declare module "all-pages";
