interface StopFields<Spec> {
  readonly spec: Spec;
  readonly isStopped?: boolean;
  readonly previousSpec: Spec | null;
  readonly wasStopped?: boolean;
}

/**
 * COMPAT(0.8): its leader knows a stop only inside the spec, and would start a service that has the field.
 * Returns the fields of a service in that form. `stopped` puts the stop into a spec.
 */
export function withStopsInSpecs<Spec, Others>(
  fields: StopFields<Spec> & Others,
  stopped: (spec: Spec) => Spec,
) {
  const { spec, isStopped, previousSpec, wasStopped, ...others } = fields;
  return {
    ...others,
    spec: isStopped ? stopped(spec) : spec,
    previousSpec: wasStopped && previousSpec ? stopped(previousSpec) : previousSpec,
  };
}
