// Starts the application.

import "./styles/theme.css";
import "./styles/controls.css";
import "./styles/content.css";
import "all-pages";
import { render } from "preact";
import { App } from "./frame/App";
import { RETURN_PATH, SignOnReturn } from "./frame/SingleSignOn";

render(location.pathname === RETURN_PATH ? <SignOnReturn /> : <App />, document.getElementById("app") ?? document.body);
