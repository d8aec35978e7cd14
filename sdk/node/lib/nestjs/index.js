// Both module systems share one copy of each class, so instanceof works across them.
export * from "./index.cjs";
