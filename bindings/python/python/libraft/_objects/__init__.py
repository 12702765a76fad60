"""The parts of replicated objects. `libraft.objects` has their public names."""
