//! A network of learning peers between two rounds.

use crate::{
    algorithm::{Driver, NativeTrainer},
    caller::Caller,
    hooks,
    options::{Options, Speeds, explain},
    world::{Given, Stage, Table, table},
};
use hamlet_gossip_learning::{
    Task,
    arena::{Availability, Coverage, Forge, Hooks, Kind, Latencies, Merge, Share},
    experiment::{Experiment, Point, is_measured},
    model::{Foreign, Learner, Model},
    plan::Plan,
    stored,
    trainer::Native,
};
use numpy::{PyArray1, PyArray2, PyArrayMethods, PyReadonlyArray1, PyReadonlyArray2};
use pyo3::{
    exceptions::{PyMemoryError, PyValueError},
    prelude::*,
    types::PyDict,
};
use std::{fmt::Display, sync::Arc};

/// A model of the user's own: what all peers start from, and the largest norm of an honest one.
type Own<'py> = (PyReadonlyArray1<'py, f32>, f32);

/// All peers, their rows and their links.
#[pyclass(module = "hamlet._native")]
pub struct Simulation {
    stage: Arc<Stage>,
    experiment: Experiment,
    options: Options,
    has_many_labels: bool,
}

#[pymethods]
impl Simulation {
    /// The network before its first round. `own` stands for a model whose steps a trainer takes.
    #[new]
    fn new(
        given: Given<'_>,
        options: Options,
        own: Option<Own<'_>>,
        free_bytes: Option<u64>,
        seed: u64,
    ) -> PyResult<Self> {
        let stage = Stage::set(&given, seed)?;
        let plan = options.plan(stage.links.is_some());
        let learner = match own {
            Some((start, norm_max)) => Learner::Foreign(Foreign {
                start: start.as_slice()?.to_vec(),
                classifies: stage.data.task != Task::Regression,
                norm_max,
            }),
            None => plan
                .learner(&stage.data, seed)
                .map_err(|problem| explain(&problem))?,
        };
        let settings = plan.settings(learner, seed);
        let mut settings = settings.map_err(|problem| explain(&problem))?;
        let named = options.byzantine_peers.as_ref();
        let named = named.map(|peers| peers.len() as f64 / stage.partition.peers() as f64);
        if let Some(share) = options.defence_share.or(named) {
            let plan = Plan {
                byzantine: Some(share),
                ..plan
            };
            let assumed = plan.settings(settings.learner.clone(), seed);
            settings.defence = assumed.map_err(|problem| explain(&problem))?.defence;
        }
        let (peers, parameters) = (stage.partition.peers(), settings.learner.parameters());
        let needed = settings.memory_bytes(peers);
        if let Some(free) = free_bytes.filter(|free| *free < needed) {
            let [needed, free] = [needed, free].map(|bytes| bytes as f64 / f64::from(1 << 30));
            return Err(PyMemoryError::new_err(format!(
                "the models of {peers} peers with {parameters} parameters need {needed:.1} GiB, and {free:.1} GiB are free: set \
                 fewer peers, or take a smaller model, cache or defence_models"
            )));
        }
        let experiment = Experiment::new(settings, stage.world());
        let mut experiment = experiment.map_err(|e| PyValueError::new_err(e.to_string()))?;
        options.tune(&mut experiment.arena)?;
        Ok(Simulation {
            experiment,
            stage: Arc::new(stage),
            options,
            has_many_labels: given.has_many_labels,
        })
    }

    /// Sets the algorithm, the `sessions` of all peers and the `delays` between their hosts: in seconds if peers have
    /// `speeds`, and otherwise in rounds. It has to be called before the first step, after any `restore`.
    fn connect(
        &mut self,
        sessions: Option<Vec<(usize, f64, f64)>>,
        delays: Option<PyReadonlyArray2<'_, f64>>,
        speeds: Option<Speeds>,
    ) -> PyResult<()> {
        let (mut options, arena) = (self.options.of_arena()?, &mut self.experiment.arena);
        options.availability = sessions.map(|sessions| {
            let mut peers = vec![Vec::new(); arena.peers()];
            for (peer, start, end) in sessions {
                peers[peer].push(start..end);
            }
            Availability::new(peers)
        });
        let delays = delays.as_ref().map(|delays| delays.as_array());
        let delays = delays.map(|all| Latencies::new(all.nrows(), |from, to| all[[from, to]]));
        match speeds {
            Some(speeds) => options.clock = Some(speeds.clock(delays)?),
            None => options.latencies = delays,
        }
        let set = arena.set_options(options);
        set.map_err(|problem| PyValueError::new_err(problem.to_string()))
    }

    /// Refuses a run whose figures would mislead. If it `will_route`, nobody knows yet how many models a defence gets.
    fn check(&self, will_route: bool) -> PyResult<()> {
        let arena = &self.experiment.arena;
        let checked = arena.check().and_then(|()| match will_route {
            true => Ok(()),
            false => arena.check_defence(self.stage.world()),
        });
        checked.map_err(|problem| PyValueError::new_err(problem.to_string()))
    }

    /// How many median steps a whole step lasts, and how many a round does.
    fn step_lengths(&self) -> (f64, f64) {
        self.experiment.arena.step_lengths()
    }

    /// Replaces the rows to learn from by as many others, with the same owners.
    fn replace_rows(&mut self, rows: Table<'_>) -> PyResult<()> {
        let stage = Arc::get_mut(&mut self.stage);
        let stage = stage.ok_or_else(|| PyValueError::new_err("a trainer has the rows already"))?;
        stage.data.train = table(&rows, stage.data.task)?.0;
        Ok(())
    }

    /// One round. Models of the user's own learn by `trainer`; `attack` and `defence` are as in `hamlet/hooks.py`.
    fn step(
        &mut self,
        py: Python<'_>,
        trainer: Option<Py<PyAny>>,
        attack: Option<Py<PyAny>>,
        defence: Option<Py<PyAny>>,
    ) -> PyResult<()> {
        let caller = trainer
            .as_ref()
            .map(|trainer| self.caller(trainer, self.round() + 1));
        let (world, arena) = (self.stage.world(), &mut self.experiment.arena);
        py.detach(|| {
            let mut forge = attack.as_ref().map(hooks::attack);
            let mut merge = defence.as_ref().map(hooks::defence);
            let hooks = Hooks {
                attack: forge.as_mut().map(|forge| forge as Forge<'_, PyErr>),
                defence: merge.as_mut().map(|merge| merge as Merge<'_, PyErr>),
            };
            match caller {
                Some(mut caller) => arena.step_hooked(world, &mut caller, hooks),
                None if attack.is_none() && defence.is_none() => {
                    arena.step(world);
                    Ok(())
                }
                None => {
                    let learner = arena.learner().clone();
                    arena.step_hooked(world, &mut Native::new(&learner, world), hooks)
                }
            }
        })
    }

    /// One round of an algorithm of the user's own.
    fn step_own(
        &mut self,
        py: Python<'_>,
        driver: Py<PyAny>,
        attack: Option<Py<PyAny>>,
    ) -> PyResult<()> {
        let (world, arena) = (self.stage.world(), &mut self.experiment.arena);
        py.detach(|| {
            let mut forge = attack.as_ref().map(hooks::attack);
            let forge = forge.as_mut().map(|forge| forge as Forge<'_, PyErr>);
            arena.step_own(world, &mut Driver(&driver), forge)
        })
    }

    /// What trains a model of Hamlet's own for such an algorithm.
    fn trainer(&self) -> NativeTrainer {
        NativeTrainer {
            stage: self.stage.clone(),
            learner: self.experiment.arena.learner().clone(),
        }
    }

    /// Sets the receivers of each peer for the next round.
    fn route(&mut self, receivers: Vec<Vec<u32>>) -> PyResult<()> {
        let set = self.experiment.arena.route(receivers);
        set.map_err(|problem| PyValueError::new_err(format!("sampler: {problem}")))
    }

    /// The simulated seconds so far.
    #[getter]
    fn seconds(&self) -> f64 {
        self.experiment.arena.seconds()
    }

    #[setter]
    fn set_seconds(&mut self, seconds: f64) {
        self.experiment.arena.set_seconds(seconds);
    }

    /// Whether so many rounds are done, or the clock has ended the run.
    fn is_finished(&self, rounds: u32) -> bool {
        self.experiment.is_finished(rounds)
    }

    /// The number of rounds that are done.
    fn round(&self) -> u32 {
        self.experiment.arena.round()
    }

    /// All peers and messages as they are now, for `restore`.
    fn state<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyArray1<u8>>> {
        let mut state = Vec::new();
        stored::write(&self.experiment, &mut state)?;
        Ok(PyArray1::from_vec(py, state))
    }

    /// Goes on from the `state` of a simulation with the same rows and options.
    fn restore(&mut self, state: PyReadonlyArray1<'_, u8>) -> PyResult<()> {
        let wrong =
            |problem: &dyn Display| PyValueError::new_err(format!("resume: that run {problem}"));
        let read = stored::read(state.to_vec()?);
        let mut stored: Experiment = read.map_err(|problem| wrong(&problem))?;
        let (now, then) = (&self.experiment.arena, &stored.arena);
        if now.peers() != then.peers() || now.learner().parameters() != then.learner().parameters()
        {
            return Err(wrong(
                &"has other peers, or another model: give the same as then",
            ));
        }
        self.options.tune(&mut stored.arena)?;
        self.experiment = stored;
        Ok(())
    }

    /// Both ends of each link of the graph, in both directions; none without a graph.
    fn arcs(&self) -> Vec<(u32, u32)> {
        let Some((graph, _)) = &self.stage.links else {
            return Vec::new();
        };
        let from = |peer: u32| {
            graph
                .neighbours(peer)
                .iter()
                .map(move |other| (peer, *other))
        };
        (0..graph.peers() as u32).flat_map(from).collect()
    }

    /// The newest models of these peers.
    fn models<'py>(
        &self,
        py: Python<'py>,
        peers: Vec<usize>,
    ) -> PyResult<Bound<'py, PyArray2<f32>>> {
        let arena = &self.experiment.arena;
        let models: Vec<&[f32]> = peers
            .iter()
            .map(|peer| arena.newest(*peer, Kind::Local))
            .collect();
        PyArray1::from_vec(py, models.concat()).reshape([peers.len(), arena.learner().parameters()])
    }

    /// Judges about `peers` honest peers, or all in the last of `rounds`. Before that only `every` so many rounds are judged, or
    /// else the usual ones.
    fn measure<'py>(
        &mut self,
        py: Python<'py>,
        rounds: u32,
        every: Option<u32>,
        peers: usize,
        trainer: Option<Py<PyAny>>,
    ) -> PyResult<Option<Bound<'py, PyDict>>> {
        let round = self.round();
        let is_due = every.map_or(is_measured(round), |every| round.is_multiple_of(every));
        if !is_due && !self.is_finished(rounds) {
            return Ok(None);
        }
        let caller = trainer.as_ref().map(|trainer| self.caller(trainer, round));
        let (world, experiment) = (self.stage.world(), &mut self.experiment);
        let point = py.detach(|| match caller {
            Some(mut caller) => experiment.judge(world, rounds, peers, &mut caller).copied(),
            None => {
                let learner = experiment.arena.learner().clone();
                Ok(*experiment.judge(world, rounds, peers, &mut Native::new(&learner, world))?)
            }
        })?;
        line(py, &point, experiment.arena.coverage(round)).map(Some)
    }

    /// The newest model of each peer.
    fn parameters<'py>(
        &self,
        py: Python<'py>,
        global: bool,
    ) -> PyResult<Bound<'py, PyArray2<f32>>> {
        let arena = &self.experiment.arena;
        let (peers, width) = (arena.peers(), arena.learner().parameters());
        let all = PyArray1::zeros(py, peers * width, false);
        let mut room = all.readwrite();
        let models = room.as_slice_mut()?.chunks_exact_mut(width);
        for (peer, model) in models.enumerate() {
            model.copy_from_slice(arena.newest(peer, kind(global)));
        }
        all.reshape([peers, width])
    }

    /// The number of rows that the newest model of each peer has seen.
    fn ages<'py>(&self, py: Python<'py>, global: bool) -> Bound<'py, PyArray1<u32>> {
        let arena = &self.experiment.arena;
        let ages = (0..arena.peers()).map(|peer| arena.age(peer, kind(global)));
        PyArray1::from_iter(py, ages)
    }

    /// Which peers tell the truth.
    fn honest<'py>(&self, py: Python<'py>) -> Bound<'py, PyArray1<bool>> {
        let arena = &self.experiment.arena;
        PyArray1::from_iter(py, (0..arena.peers()).map(|peer| !arena.is_byzantine(peer)))
    }

    /// The community of each peer.
    fn communities<'py>(&self, py: Python<'py>) -> Bound<'py, PyArray1<u32>> {
        let partition = &self.stage.partition;
        let peers = 0..partition.peers();
        PyArray1::from_iter(py, peers.map(|peer| partition.community(peer)))
    }

    /// The rows of each peer, one peer after another, and the number of each one's.
    fn rows<'py>(&self, py: Python<'py>) -> (Bound<'py, PyArray1<u32>>, Bound<'py, PyArray1<u32>>) {
        let partition = &self.stage.partition;
        let hands = || (0..partition.peers()).map(|peer| partition.rows(peer));
        let rows = PyArray1::from_iter(py, hands().flatten().copied());
        let counts = PyArray1::from_iter(py, hands().map(|hand| hand.len() as u32));
        (rows, counts)
    }

    /// The name of each condition, what was asked for if anything, and what happened.
    fn conditions(&self) -> Vec<(&'static str, Option<f64>, f64)> {
        let found = self.experiment.arena.conditions();
        let share = |name, share: Share| (name, Some(share.asked), share.happened);
        vec![
            share("byzantine", found.byzantine),
            share("offline", found.offline),
            share("message_loss", found.message_loss),
            ("adversaries", None, found.adversaries as f64),
            ("departures", None, found.departures as f64),
            ("refused", None, found.refused as f64),
            ("refused_honest", None, found.refused_honest as f64),
        ]
    }

    /// How often a client has missed the deadline, and how many models full downlinks have dropped.
    fn overloads(&self) -> (u64, u64) {
        let arena = &self.experiment.arena;
        (arena.late_clients(), arena.dropped_models())
    }

    /// What a reader of the results so far has to know.
    fn warnings(&self) -> Vec<String> {
        self.experiment.arena.warnings(self.stage.world())
    }

    /// Whether peers keep a local and a global model.
    fn is_gated(&self) -> bool {
        self.experiment.arena.settings().sampling.is_gated()
    }
}

impl Simulation {
    fn caller<'a>(&self, trainer: &'a Py<PyAny>, round: u32) -> Caller<'a> {
        let arena = &self.experiment.arena;
        Caller {
            trainer,
            width: arena.learner().parameters(),
            task: self.stage.data.task,
            round,
            kind: Kind::Global,
            has_adversaries: arena.settings().byzantine > 0.0,
            has_many_labels: self.has_many_labels,
            focus: None,
        }
    }
}

fn kind(global: bool) -> Kind {
    match global {
        true => Kind::Global,
        false => Kind::Local,
    }
}

/// A line of the curve, with the names that `hamlet-lab learn --csv` gives to its columns.
fn line<'py>(
    py: Python<'py>,
    point: &Point,
    coverage: Option<&Coverage>,
) -> PyResult<Bound<'py, PyDict>> {
    let line = PyDict::new(py);
    macro_rules! set {
        ($of:ident: $($name:ident)*) => { $(line.set_item(stringify!($name), $of.$name)?;)* };
    }
    set!(point: round error_mean error_p95 error_worst_community error_all_mean global_error_mean global_error_own_mean);
    set!(point: age_mean age_p5 age_p95 cosine_within cosine_between messages bytes refused);
    if let Some(coverage) = coverage {
        set!(coverage: error_online_mean error_worst_peer worst_peer judged_peers online_peers);
    }
    Ok(line)
}
