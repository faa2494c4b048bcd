//! The options of a run, on the command line or in a TOML scenario.

use clap::{Args, CommandFactory, Parser};
use serde::Serialize;

macro_rules! options {
    ($($(#[$note:meta])* $name:ident: $kind:ty,)*) => {
        /// The options of a run. On the command line they have dashes, `--test-share`; in a scenario
        /// underscores, `test_share = 0.1`. The command line wins.
        #[derive(Args, Clone, Debug, Default, Serialize)]
        pub struct Options {
            $(
                $(#[$note])*
                #[serde(skip_serializing_if = "Option::is_none")]
                pub $name: Option<$kind>,
            )*
        }

        impl Options {
            /// These options, and `base` where they are silent.
            pub fn over(self, base: Options) -> Options {
                Options { $($name: self.$name.or(base.$name),)* }
            }
        }
    };
}

options! {
    /// A table as text, a LIBSVM file, either of them also packed by gzip or bzip2; or
    /// `synthetic:rows=10000,features=16,communities=5`
    #[arg(long, value_name = "FILE|synthetic:…", help_heading = "Data")]
    data: String,
    /// The column to learn, such as `type` or `log10(Salary)`; columns without names are called 1, 2, …
    #[arg(long, value_name = "COLUMN", help_heading = "Data")]
    label: String,
    /// The column with the community of each row; it is no feature
    #[arg(long, value_name = "COLUMN", help_heading = "Data")]
    by: String,
    /// Columns to leave out, separated by commas
    #[arg(long, value_name = "COLUMNS", help_heading = "Data")]
    without: String,
    /// Columns to read as categories though they look like numbers or dates, separated by commas; their cells are taken
    /// as they are written, while in other columns `Yes` is `yes`
    #[arg(long, value_name = "COLUMNS", help_heading = "Data")]
    categorical: String,
    /// Whether the first row names the columns [default: found from the rows]
    #[arg(long, value_name = "BOOL", help_heading = "Data")]
    header: bool,
    /// The decimal mark, `point` or `comma` [default: found from each column]
    #[arg(long, value_name = "MARK", help_heading = "Data")]
    decimal: String,
    /// Rows with a missing feature: leave them out (`drop-rows`), take the mean of the training rows (`mean`), or stop
    /// (`refuse`) [default: drop-rows]
    #[arg(long, value_name = "HOW", help_heading = "Data")]
    missing: String,
    /// Take labels as `classes`, or as the numbers of a `regression` [default: names and few whole numbers are
    /// classes]
    #[arg(long, value_name = "TASK", help_heading = "Data")]
    task: String,
    /// Add a constant feature, and centre sparse rows [default: true, but for kmeans]
    #[arg(long, value_name = "BOOL", help_heading = "Data")]
    intercept: bool,
    /// Constants that give features mean 0 and variance 1: from all training rows (`description`), or agreed on by the
    /// peers (`gossip`); `none` learns from raw features, which fails [default: description]
    #[arg(long, value_name = "HOW", help_heading = "Data")]
    scaling: String,
    /// Share of the rows to judge by [default: 0.1]
    #[arg(long, value_name = "SHARE", help_heading = "Data")]
    test_share: f64,
    /// Number of peers; each has at least one row [default: one for each training row]
    #[arg(long, value_name = "COUNT", help_heading = "Data")]
    peers: usize,
    /// Rows of each peer: `one`, an `even` share, rows of its `community`, or skewed labels (`dirichlet:ALPHA`)
    /// [default: one, or even if there are fewer peers than rows]
    #[arg(long, value_name = "HOW", help_heading = "Data")]
    deal: String,

    /// `pegasos[:lambda=1e-4]`, `logistic[:lambda=1e-2]`, `adaline[:lambda=10]`,
    /// `linear[:rate=0.02]` (less for long rows; with `least=0` steps are no longer than 1 / age),
    /// `mlp[:hidden=32,rate=0.1,span=1000]` (a neural network with one hidden layer), `kmeans[:centres=5,rate=0.05]` [default: pegasos, or linear for numbers]
    #[arg(long, value_name = "MODEL", help_heading = "Learning")]
    model: String,
    /// `gossip`, or a baseline: `central` trains one model on all rows, `local` each peer alone; `fedavg` and the asynchronous
    /// `fedbuff` have a server; `d-psgd` averages all neighbours in --graph, `epidemic` random peers [default: gossip]
    #[arg(long, value_name = "NAME", help_heading = "Learning")]
    algorithm: String,
    /// Share of the online peers that FedAvg chooses in each round [default: 1]
    #[arg(long, value_name = "SHARE", help_heading = "Learning")]
    participation: f64,
    /// Train, then send and average, so that models are judged after averaging, as those of asynchronous peers and of a server
    /// are. It implies --merge average [default: false]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", help_heading = "Learning")]
    train_first: bool,
    /// When a model arrives: `mu` merge it, then learn; `um` learn, then merge; `rw` only learn. Or all peers take each
    /// round together: `average[:models=5]` sends to five peers, averages all that came, then learns once [default: mu, or
    /// average for the jury on skewed rows]
    #[arg(long, value_name = "RULE", help_heading = "Learning")]
    merge: String,
    /// Merge an arriving model with the `last` one received, or with the peer's `own` [default: last]
    #[arg(long, value_name = "WHICH", help_heading = "Learning")]
    partner: String,
    /// Weights of the two models merged: equal (`mean`), by `age`, or by age if they differ by no more than
    /// `limited:AGES`, else the older one alone [default: mean]
    #[arg(long, value_name = "HOW", help_heading = "Learning")]
    weight: String,
    /// Send models in this number of parts, one in each message [default: 1]
    #[arg(long, value_name = "COUNT", help_heading = "Learning")]
    parts: usize,
    /// Number of recent models with which a peer votes on a prediction [default: 1]
    #[arg(long, value_name = "COUNT", help_heading = "Learning")]
    cache: usize,
    /// Number of rounds; in each, every peer sends its model once [default: 400]
    #[arg(long, value_name = "COUNT", help_heading = "Learning")]
    rounds: u32,
    /// Number of peers whose models are judged; the last round judges all, in large runs by a few test rows [default: 100]
    #[arg(long, value_name = "COUNT", help_heading = "Learning")]
    sample: usize,

    /// Receivers of a model: anybody (`uniform`), a small random view (`view[:size=5,refreshes=1]`), a new partner each
    /// round (`matching`), or the neighbours in the `graph`. With a second model for the own community:
    /// `triangles[:least=1,reach=100]`, `pens[:of=10,best=2]`, `dac[:a=30,b=0.2]` [default: uniform, or graph if there
    /// is one]
    #[arg(long, value_name = "SAMPLER", help_heading = "Network")]
    sampler: String,
    /// A graph file, or a random graph such as `caveman:degree=10,between=0.03`; see `hamlet-lab graph --help`
    #[arg(long, value_name = "FILE|FAMILY", help_heading = "Network")]
    graph: String,
    /// When peers send: `always` once a round, or by a token account, `simple:C`, `generalised:C,A` or `randomised:C,A`
    /// [default: always]
    #[arg(long, value_name = "ACCOUNT", help_heading = "Network")]
    tokens: String,
    /// Let peers with many neighbours pass some models on without merging them [default: false]
    #[arg(long, value_name = "BOOL", help_heading = "Network")]
    pass_through: bool,
    /// Share of the messages that are lost [default: 0]
    #[arg(long, value_name = "SHARE", help_heading = "Network")]
    loss: f64,
    /// Rounds that a message takes, `1`, or a random number, `1..10` [default: it arrives at once]
    #[arg(long, value_name = "ROUNDS", help_heading = "Network")]
    delay: String,
    /// Share of the peers that are offline, in lognormal sessions: `0.1[:mu=0,sigma=1]`. Or an availability trace,
    /// `trace:FILE[,round_s=1]`, to which roles of columns may be added, as in `,peer=node,from=t0,to=t1` [default: 0]
    #[arg(long, value_name = "SHARE|TRACE", help_heading = "Network")]
    churn: String,

    /// Share of the peers that are Byzantine [default: 0]
    #[arg(long, value_name = "SHARE", help_heading = "Byzantine peers")]
    byzantine: f64,
    /// Their attack: none, sign-flip, label-flip, gaussian, little-is-enough, inner-product, negated-mean, dissensus,
    /// repulsion, age-inflation, stale-replay, not-a-number, huge-weights, wrong-community; a strength may follow, as in
    /// `sign-flip:2`. Or `reconstruct`, which recovers rows from the models of honest peers
    #[arg(long, value_name = "ATTACK", help_heading = "Byzantine peers")]
    attack: String,
    /// How honest peers merge. Take `jury`: the models received last judge the newest one. `acute+sieve` is for peers
    /// with ten rows or more. To compare with: mean, clip, median, trimmed-mean, krum, multi-krum, bulyan,
    /// geometric-median, sieve, each also behind `nnm+`, `acute+` or `fit+`. Their f is the Byzantine share of the models,
    /// and behind `margin+` or `fit+` a standard deviation more. The radius of `clip` is the adaptive one of its paper,
    /// unless it is stated as in `clip:radius=1` or `clip:radius=median` [default: none]
    #[arg(long, value_name = "RULE", help_heading = "Byzantine peers")]
    defence: String,
    /// Number of received models that a defence looks at, 1 to 64 [default: 16, 32 for jury]
    #[arg(long, value_name = "COUNT", help_heading = "Byzantine peers")]
    defence_models: usize,

    /// For `--attack reconstruct`: deviation of the noise on steps, as a multiple of the longest step; above 0, at most
    /// 1000 [default: 1, and then 5]
    #[arg(long, value_name = "FACTOR", help_heading = "Privacy")]
    noise: f64,
    /// For `--attack reconstruct`: peers with fewer rows pass models on without learning [default: 10]
    #[arg(long, value_name = "COUNT", help_heading = "Privacy")]
    min_rows: usize,
}

/// One option, as the command line reads it.
#[derive(Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct Line {
    #[command(flatten)]
    options: Options,
}

impl Options {
    /// Whether the jury is to judge skewed rows. Model by model, it would take the labels of honest peers for an attack.
    pub(crate) fn judges_skewed_rows(&self) -> bool {
        let is_even = matches!(self.deal.as_deref(), None | Some("one" | "even"));
        self.defence.as_deref() == Some("jury") && !is_even
    }

    /// Whether peers merge by average unless `--merge` is given.
    pub(crate) fn needs_average(&self) -> bool {
        let is_baseline = self.algorithm.as_ref().is_some_and(|name| name != "gossip");
        is_baseline || self.train_first == Some(true) || self.judges_skewed_rows()
    }

    /// Lets peers merge by average, unless an option says or needs otherwise.
    pub(crate) fn prefer_average(&mut self) {
        let has_pairs = self.partner.is_some() || self.parts.is_some() || self.tokens.is_some();
        if !has_pairs && self.pass_through != Some(true) {
            self.merge.get_or_insert_with(|| "average".to_owned());
        }
    }

    /// The option `name`, with underscores or dashes, read as the command line reads it.
    ///
    /// # Errors
    /// There is none of this name, or it has no such value.
    pub fn one(name: &str, value: &str) -> Result<Options, String> {
        let name = name.replace('_', "-");
        let command = Line::command();
        let known: Vec<&str> = command
            .get_arguments()
            .filter_map(|known| known.get_long())
            .collect();
        if !known.contains(&&name[..]) {
            let known = known.join(", ");
            return Err(format!("no option `{name}`; there are {known}"));
        }
        let line = Line::try_parse_from([format!("--{name}={value}")]);
        line.map(|line| line.options).map_err(|problem| {
            let problem = problem.to_string();
            let first = problem.lines().next().unwrap_or_default();
            first.trim_start_matches("error: ").to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_takes_what_the_command_line_takes() {
        let text = "delay = 3\nloss = '0.5'\nrounds = \"7\"\nwithout = ['a', 'b']\npass-through = true\nseeds = '2..4'\n";
        let (options, seeds) = Options::read(text).unwrap();
        assert_eq!(options.delay.as_deref(), Some("3"));
        assert_eq!((options.loss, options.rounds), (Some(0.5), Some(7)));
        assert_eq!(options.without.as_deref(), Some("a,b"));
        assert_eq!(options.pass_through, Some(true));
        assert_eq!(seeds, "2..4".parse().ok());
        let again = toml::to_string(&options).unwrap();
        assert_eq!(
            toml::to_string(&Options::read(&again).unwrap().0).unwrap(),
            again
        );
    }

    #[test]
    fn a_mistake_in_a_scenario_names_its_line_and_what_is_known() {
        let problem = |text: &str| Options::read(text).unwrap_err();
        let typo = problem("rounds = 5\nroundz = 6\n");
        let expected = ", line 2: no option `roundz`; there are data,";
        assert!(typo.starts_with(expected), "{typo}");
        assert!(typo.contains(", rounds,"), "{typo}");
        let value = problem("\nrounds = 'ten'\n");
        let expected = ", line 2: invalid value 'ten'";
        assert!(value.starts_with(expected), "{value}");
        assert!(problem("rounds = \n").contains("line 1"));
        assert!(problem("seed = 'x'\n").contains("line 1"));
    }

    #[test]
    fn the_command_line_wins_over_the_scenario() {
        let line = Options {
            rounds: Some(3),
            ..Options::default()
        };
        let file = Options {
            rounds: Some(9),
            cache: Some(2),
            ..Options::default()
        };
        let both = line.over(file);
        assert_eq!(
            (both.rounds, both.cache, both.parts),
            (Some(3), Some(2), None)
        );
    }
}
