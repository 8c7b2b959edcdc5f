//! Adds stores to a topology. A call that fails changes nothing.

use super::{NodeKind, StoreDefinition, Topology, check_topic_name, invalid};
use crate::{ProcessorNode, Result, Source, StoreSpec};

impl Topology {
    /// Adds a store and connects it to processors. Adding the same definition again only connects it.
    pub fn add_store(&mut self, store: impl AsRef<StoreSpec>, processors: &[&str]) -> Result<&mut Topology> {
        self.add_spec(store.as_ref(), processors)
    }

    fn add_spec(&mut self, spec: &StoreSpec, processors: &[&str]) -> Result<&mut Topology> {
        spec.check().or_else(|error| invalid(error.to_string()))?;
        processors.iter().try_for_each(|name| self.processor(name).map(drop))?;
        match self.stores.iter().find(|store| store.spec.name == spec.name) {
            Some(store) if store.spec == *spec && !store.is_global => {}
            Some(_) => return invalid(format!("there is already another store named {}", spec.name)),
            None => {
                self.stores.push(StoreDefinition { spec: spec.clone(), source_topic: None, is_global: false })
            }
        }
        for processor in processors {
            self.connect_stores(processor, &[&spec.name])?;
        }
        Ok(self)
    }

    /// Lets a processor use stores that have been added. All processors can read global stores without this.
    pub fn connect_stores(&mut self, processor: &str, stores: &[&str]) -> Result<&mut Topology> {
        let node = self.processor(processor)?;
        for store in stores.iter().map(|name| self.store(name)).collect::<Result<Vec<_>>>()? {
            if !self.stores[store].is_global && !self.nodes[node].stores.contains(&store) {
                self.nodes[node].stores.push(store);
            }
        }
        Ok(self)
    }

    /// Adds a store that each instance fills from all partitions of one topic, before it processes other records.
    ///
    /// The processor writes the topic's records to the store. The topic is the store's changelog, so the processor runs
    /// again when the store is restored. All other processors can read the store.
    pub fn add_global_store(
        &mut self,
        store: impl AsRef<StoreSpec>,
        source_name: &str,
        source: Source,
        processor_name: &str,
        processor: ProcessorNode,
    ) -> Result<&mut Topology> {
        let spec = store.as_ref();
        let [topic] = source.names() else {
            return invalid(format!("global store {} needs exactly one topic, given by name", spec.name));
        };
        if self.store(&spec.name).is_ok() {
            return invalid(format!("there is already another store named {}", spec.name));
        }
        let (topic, first_node) = (topic.clone(), self.nodes.len());
        let added = self
            .add_source(source_name, source)
            .and_then(|topology| topology.add_node(processor_name, processor, &[source_name]))
            .and_then(|topology| topology.add_spec(spec, &[processor_name]));
        if let Err(error) = added {
            self.nodes.truncate(first_node);
            return Err(error);
        }
        self.nodes[first_node..].iter_mut().for_each(|node| node.is_global = true);
        let store = self.store(&spec.name)?;
        (self.stores[store].source_topic, self.stores[store].is_global) = (Some(topic), true);
        Ok(self)
    }

    /// Restores a store from the input topic whose records it holds unchanged, instead of from a changelog of its own.
    pub fn use_source_as_changelog(&mut self, store: &str, topic: &str) -> Result<&mut Topology> {
        check_topic_name(topic)?;
        let store = self.store(store)?;
        self.stores[store].source_topic = Some(topic.into());
        Ok(self)
    }

    fn store(&self, name: &str) -> Result<usize> {
        match self.stores.iter().position(|store| store.spec.name == name) {
            Some(index) => Ok(index),
            None => invalid(format!("there is no store named {name}: add a store before you refer to it")),
        }
    }

    fn processor(&self, name: &str) -> Result<usize> {
        let index = self.node(name)?;
        match &self.nodes[index] {
            node if node.is_global => {
                invalid(format!("{name} fills a global store, so it cannot have other stores"))
            }
            node if matches!(node.kind, NodeKind::Processor(_)) => Ok(index),
            _ => invalid(format!("{name} is a source or a sink, and only a processor can have stores")),
        }
    }
}
